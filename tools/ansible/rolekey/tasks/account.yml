# Makes noded manage the account rolekey_ssh_user. One command writes the files and restarts noded,
# so that a run which ends between two tasks leaves no setting that noded has not read.

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Set the account that noded manages
    _rolekey_on: "{{ inventory_hostname }}"
    _rolekey_changed: "{{ _rolekey_result.stdout | default('') == 'differs' }}"
    _rolekey_argv:
      - sh
      - -ec
      - |
        config=/etc/rolekey/noded.toml
        dropin=/etc/systemd/system/rolekey-noded.service.d/account.conf
        home=$(awk -F: -v name="$1" '$1 == name { print $6; exit }' /etc/passwd)
        if [ -z "$home" ]; then echo "rolekey_ssh_user: there is no local account $1" >&2; exit 1; fi
        if grep -Eqs '^\s*(\[\s*[^[:alnum:][:space:]]ssh|"?ssh"?\s*[.=])' $config; then
          echo "$config must have its settings for ssh below a line [ssh]" >&2; exit 1
        fi
        old=$(if [ -e $config ]; then cat $config; fi)
        new=$(printf '%s\n' "$old" | awk -v line="user = \"$1\"" '
          /^[ \t]*\[/ { inside = /^[ \t]*\[[ \t]*ssh[ \t]*\]/ }
          inside && /^[ \t]*"?user"?[ \t]*=/ { next }
          { print }
          inside && !written { print line; written = 1 }
          END { if (!written) print "[ssh]\n" line }')
        writable="ReadWritePaths=-$home"
        if [ "$new" = "$old" ] && grep -qsxF "$writable" $dropin; then exit 0; fi
        echo differs
        if [ "$2" = check ]; then exit 0; fi
        mkdir -p "$(dirname $dropin)"
        # The line of a former account stays, because noded must remove its keys there.
        grep -qsxF "$writable" $dropin || printf '[Service]\n%s\n' "$writable" >>$dropin
        printf '%s\n' "$new" >$config
        systemctl daemon-reload
        systemctl restart rolekey-noded
      - sh
      - "{{ rolekey_ssh_user }}"
      - "{{ 'check' if ansible_check_mode else 'write' }}"
