# Release 0.3.0 lacks admin apply --revoke-only. Its dry run tells which people and SSH keys must go.

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Plan {{ rolekey_team_file }}; if that fails, nobody is removed
    _rolekey_argv: >-
      {{ _rolekey_cluster + ['admin', 'apply', '--on-master', '--json', '--dry-run', '--yes-do-it', '-'] + _rolekey_readmit_options
      + ['--assume-node='] | product(_rolekey.names.values() | select('match', '[a-z0-9.-]+$')) | map('join') | list }}
    _rolekey_input: "{{ lookup('ansible.builtin.file', rolekey_team_file, rstrip=false) | string }}"
    _rolekey_codes: [0, 3]

- name: Note the plan
  ansible.builtin.set_fact:
    _rolekey_team_plan: "{{ _rolekey_result.stdout | from_json }}"

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: List the people
    _rolekey_argv: "{{ _rolekey_cluster + ['admin', 'list', '--on-master', '--json'] }}"

- name: Plan the removals
  ansible.builtin.set_fact:
    _rolekey_removals: "{{ plan.changes }}"
    _rolekey_pending: "{{ _rolekey_pending + plan.pending }}"
  vars:
    plan: "{{ lookup('ansible.builtin.template', 'removals.j2') | from_yaml }}"

- name: Remove people and SSH keys
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_removals }}"
  loop_control:
    loop_var: _rolekey_change
  vars:
    _rolekey_required: false
