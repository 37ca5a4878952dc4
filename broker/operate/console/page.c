// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/console/page.h"

#include "web/files.h"

WEB_EMBED(kconsole_index_html, "broker/operate/console/page/index.html");
WEB_EMBED(kconsole_page_css, "broker/operate/console/page/page.css");
WEB_EMBED(kconsole_main_js, "broker/operate/console/page/main.js");
WEB_EMBED(kconsole_kit_js, "broker/operate/console/page/kit.js");
WEB_EMBED(kconsole_removals_js, "broker/operate/console/page/removals.js");
WEB_EMBED(kconsole_accounts_js, "broker/operate/console/page/accounts.js");
WEB_EMBED(kconsole_cluster_js, "broker/operate/console/page/cluster.js");
WEB_EMBED(kconsole_topics_js, "broker/operate/console/page/topics.js");
WEB_EMBED(kconsole_records_js, "broker/operate/console/page/records.js");
WEB_EMBED(kconsole_record_js, "broker/operate/console/page/record.js");
WEB_EMBED(kconsole_record_list_js, "broker/operate/console/page/record_list.js");
WEB_EMBED(kconsole_record_parts_js, "broker/operate/console/page/record_parts.js");
WEB_EMBED(kconsole_search_js, "broker/operate/console/page/search.js");
WEB_EMBED(kconsole_send_js, "broker/operate/console/page/send.js");
WEB_EMBED(kconsole_export_js, "broker/operate/console/page/export.js");
WEB_EMBED(kconsole_numbers_js, "broker/operate/console/page/numbers.js");
WEB_EMBED(kconsole_lag_time_js, "broker/operate/console/page/lag_time.js");
WEB_EMBED(kconsole_settings_js, "broker/operate/console/page/settings.js");
WEB_EMBED(kconsole_groups_js, "broker/operate/console/page/groups.js");
WEB_EMBED(kconsole_reassignments_js, "broker/operate/console/page/reassignments.js");
WEB_EMBED(kconsole_links_js, "broker/operate/console/page/links.js");
WEB_EMBED(kconsole_events_js, "broker/operate/console/page/events.js");
WEB_EMBED(kconsole_top_js, "broker/operate/console/page/top.js");

static const struct web_file files[] = {
    {"", kconsole_index_html, kconsole_index_html_end},
    {"page.css", kconsole_page_css, kconsole_page_css_end},
    {"main.js", kconsole_main_js, kconsole_main_js_end},
    {"kit.js", kconsole_kit_js, kconsole_kit_js_end},
    {"removals.js", kconsole_removals_js, kconsole_removals_js_end},
    {"accounts.js", kconsole_accounts_js, kconsole_accounts_js_end},
    {"cluster.js", kconsole_cluster_js, kconsole_cluster_js_end},
    {"topics.js", kconsole_topics_js, kconsole_topics_js_end},
    {"records.js", kconsole_records_js, kconsole_records_js_end},
    {"record.js", kconsole_record_js, kconsole_record_js_end},
    {"record_list.js", kconsole_record_list_js, kconsole_record_list_js_end},
    {"record_parts.js", kconsole_record_parts_js, kconsole_record_parts_js_end},
    {"search.js", kconsole_search_js, kconsole_search_js_end},
    {"send.js", kconsole_send_js, kconsole_send_js_end},
    {"export.js", kconsole_export_js, kconsole_export_js_end},
    {"numbers.js", kconsole_numbers_js, kconsole_numbers_js_end},
    {"lag_time.js", kconsole_lag_time_js, kconsole_lag_time_js_end},
    {"settings.js", kconsole_settings_js, kconsole_settings_js_end},
    {"groups.js", kconsole_groups_js, kconsole_groups_js_end},
    {"reassignments.js", kconsole_reassignments_js, kconsole_reassignments_js_end},
    {"links.js", kconsole_links_js, kconsole_links_js_end},
    {"events.js", kconsole_events_js, kconsole_events_js_end},
    {"top.js", kconsole_top_js, kconsole_top_js_end},
    {0},
};

bool kconsole_page_get(struct slice name, const char **type, struct slice *content)
{
    return web_file_get(files, name, type, content);
}
