# Adds rolekey_emergency_key to the keys of the managed account, outside Rolekey's block.

- name: Require one public key without options
  ansible.builtin.assert:
    that: rolekey_emergency_key | trim is match('(ssh|ecdsa|sk)-[a-z0-9@.-]+ AAAA[A-Za-z0-9+/=]+( .*)?$')
    fail_msg: rolekey_emergency_key must be the one line of a .pub file.
    quiet: true

# Appending keeps a symbolic link, and cannot write back a key that noded has just removed.
- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Add the emergency key
    _rolekey_on: "{{ inventory_hostname }}"
    _rolekey_changed: "{{ _rolekey_result.stdout | default('') == 'missing' }}"
    _rolekey_argv:
      - runuser
      - "--user={{ _rolekey_found.account }}"
      - --
      - sh
      - -ec
      - |
        cd "$(getent passwd "$3" | cut -d: -f6)"
        file=.ssh/authorized_keys
        if grep -qsxF -e "$1" $file; then exit 0; fi
        echo missing
        if [ "$2" = check ]; then exit 0; fi
        umask 077
        mkdir -p .ssh
        if [ -s $file ] && [ -n "$(tail -c 1 $file)" ]; then echo >>$file; fi
        printf '%s\n' "$1" >>$file
        sync $file .ssh
      - sh
      - "{{ rolekey_emergency_key | trim }}"
      - "{{ 'check' if ansible_check_mode else 'write' }}"
      - "{{ _rolekey_found.account }}"
