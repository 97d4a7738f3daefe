# Exit code 3 does not end the run, so that a silent node delays no other change.
- name: Note what is not in force on all nodes
  ansible.builtin.set_fact:
    _rolekey_pending: "{{ _rolekey_pending + [_rolekey_result.cmd | join(' ') ~ ' has exited with 3:'] + _rolekey_result.stderr_lines }}"
  run_once: true
  when: _rolekey_result.rc == 3
