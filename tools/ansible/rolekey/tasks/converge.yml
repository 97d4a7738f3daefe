- name: List the nodes again
  ansible.builtin.include_tasks: nodes.yml
  when: _rolekey_joining | length > 0

- name: Look for nodes that are or were in a scope
  vars:
    wanted: >-
      {{ _rolekey_prepared | selectattr('master_capable') | map(attribute='name') | list + rolekey_candidates | map('extract', _rolekey.names) | list }}
    names: "{{ _rolekey_nodes.values() | rejectattr('master_capable') | map(attribute='name') | select('in', wanted) | list }}"
  block:
    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Read the nodes that are to become master capable
        _rolekey_argv: "{{ _rolekey_node + ['info', '--json', '--on-master'] + names }}"
      when: names | length > 0

    - name: Note the nodes that are or were in a scope
      ansible.builtin.set_fact:
        _rolekey_marked: >-
          {{ _rolekey_result.stdout | from_json | selectattr('details.was_scoped', 'defined') | selectattr('details.was_scoped')
          | map(attribute='name') | list if names else [] }}

- name: Plan roles and tags
  ansible.builtin.set_fact:
    _rolekey_plan: "{{ lookup('ansible.builtin.template', 'plan.j2') | from_yaml }}"

- name: Note what the plan cannot do
  ansible.builtin.set_fact:
    _rolekey_pending: "{{ _rolekey_pending + _rolekey_plan.pending }}"

- name: Promote the chosen candidates
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_plan.promotions }}"
  loop_control:
    loop_var: _rolekey_change

- name: Keep the master role among the chosen candidates
  ansible.builtin.include_tasks: handover.yml
  when: _rolekey_plan.demoted | length > 0

- name: Demote the other candidates, and set flags and tags
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_plan.changes + _rolekey_untagging + _rolekey_plan.tagging }}"
  loop_control:
    loop_var: _rolekey_change

- name: Apply the team file
  ansible.builtin.include_tasks: apply.yml
  vars:
    _rolekey_file:
      path: "{{ rolekey_team_file }}"
      words: "{{ ['admin', 'apply'] + _rolekey_readmit_options }}"
      check: "{{ ['--dry-run'] + ['--assume-node='] | product(_rolekey_joining | map(attribute='name')) | map('join') | list }}"
  when: rolekey_team_file | length > 0

# The grants come last, because they may name people.
- name: Apply the grants
  ansible.builtin.include_tasks: apply.yml
  vars:
    _rolekey_file: {path: "{{ rolekey_grants_file }}", words: [grants, apply], check: [--dry-run]}
  when: rolekey_grants_file | length > 0

# This also finds what an earlier run has left open.
- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Look for revoked access that remains
    _rolekey_argv: "{{ _rolekey_cluster + ['remaining', '--on-master'] }}"
    _rolekey_codes: [0, 3]

- name: Note the access that remains
  ansible.builtin.set_fact:
    _rolekey_pending: "{{ _rolekey_pending + ['Revoked access remains:'] + _rolekey_result.stdout_lines }}"
  when: _rolekey_result.rc == 3
