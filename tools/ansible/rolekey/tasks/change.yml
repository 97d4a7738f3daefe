# Runs rolekey with the arguments _rolekey_change on the master. Check mode makes no dry run,
# because a change may need the one before it.

- name: Would run rolekey {{ _rolekey_change | join(' ') }}
  ansible.builtin.debug:
    msg: check mode
  run_once: true
  changed_when: true
  when: ansible_check_mode

- when: not ansible_check_mode
  run_once: true
  block:
    - name: Run rolekey {{ _rolekey_change | join(' ') }}
      ansible.builtin.command:
        argv: "{{ ['rolekey'] + _rolekey_change[:2] + ['--on-master'] + _rolekey_change[2:] }}"
      delegate_to: "{{ _rolekey.control }}"
      register: _rolekey_result
      failed_when: _rolekey_result.rc not in [0, 3]

    - ansible.builtin.import_tasks: pending.yml
