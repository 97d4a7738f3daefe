# Runs rolekey with the arguments _rolekey_change on the master. Check mode makes no dry run,
# because a change may need the one before it.

- name: Would run rolekey {{ _rolekey_change | join(' ') }}
  ansible.builtin.debug:
    msg: check mode
  changed_when: true
  when: ansible_check_mode

- when: not ansible_check_mode
  vars:
    _rolekey_codes: [0, 3]
  block:
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Run rolekey {{ _rolekey_change | join(' ') }}
        _rolekey_argv: "{{ ['rolekey'] + _rolekey_change[:2] + ['--on-master'] + _rolekey_change[2:] }}"
        _rolekey_changed: "{{ _rolekey_succeeded }}"

    - ansible.builtin.import_tasks: pending.yml
