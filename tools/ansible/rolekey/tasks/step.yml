# Runs the tasks of the file _rolekey_step if _rolekey_due. A failure is noted, and the host stays in the play.

- ignore_unreachable: true
  block:
    - name: Run {{ _rolekey_step }}
      ansible.builtin.include_tasks: "{{ _rolekey_step }}"
      when: _rolekey_due | bool
  rescue:
    - name: Note the failure
      ansible.builtin.set_fact:
        _rolekey_failure: "{{ (_rolekey_failure ~ '\n' ~ ansible_failed_result.msg | default('A task has failed; see above.')) | trim }}"

# Some hosts may have left the play before the role.
- name: Note the hosts for which a step has failed
  ansible.builtin.set_fact:
    _rolekey_failed_hosts: >-
      {{ ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, '_rolekey_failure')) | selectattr(1) | map('first') | list
      + ansible_play_hosts_all | reject('in', ansible_play_hosts) | select('in', _rolekey_group) | list }}
  run_once: true
