# Exit code 3 does not end the run, so that a silent node delays no other change. Nor does the failure
# of a command that is not required.
- name: Note what is not in force on all nodes
  ansible.builtin.set_fact:
    _rolekey_pending: "{{ _rolekey_pending + [line ~ ' has exited with ' ~ _rolekey_code ~ ':'] + _rolekey_error.splitlines() }}"
  vars:
    line: "{{ (_rolekey_result.cmd | default([]))[4:] | join(' ') or 'A command' }}"  # without the shell of run.yml
  when: _rolekey_code | int != 0
