#compdef reeve reeved reeve-broker reeve-bench
# SPDX-License-Identifier: Apache-2.0
#
# Completion of the commands of Reeve. The shell itself knows its commands and options, and asks the
# servers for paths, topics and groups.

if [[ $service == reeve ]]; then
    local -a choices
    choices=("${(@f)$(reeve --complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)}")
    if [[ $choices[1] == */* ]]; then
        compadd -S '' -- $choices
    elif [[ -n $choices[1] ]]; then
        compadd -- $choices
    fi
else
    _arguments --  '*:file:_files'
fi
