# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
#
# Completion of the commands of Reeve. The shell itself knows its commands and options, and asks the
# servers for paths, topics and groups.

_reeve()
{
    local cur words cword
    _get_comp_words_by_ref -n : cur words cword
    local IFS=$'\n'
    mapfile -t COMPREPLY < <(reeve --complete "${words[@]:1:cword}" 2>/dev/null)
    [[ ${COMPREPLY[*]} == */* ]] && compopt -o nospace
    __ltrim_colon_completions "$cur"
}

_reeve_options()
{
    local cur
    _get_comp_words_by_ref cur
    if [[ $cur == -* ]]; then
        mapfile -t COMPREPLY < <(compgen -W "$(_parse_help "$1")" -- "$cur")
    else
        _filedir
    fi
}

complete -F _reeve reeve
complete -F _reeve_options reeved reeve-broker reeve-bench
