- ansible.builtin.import_tasks: nodes.yml

- name: Refuse a machine that contradicts the list of nodes
  ansible.builtin.fail:
    msg: >-
      {% if _rolekey_joins %}The cluster has a node of this name, but this machine is not that node.
      If it was installed again, use gnt-node add --readd, or gnt-node remove and this role.
      {%- else %}The cluster does not list this node: it was removed, or is in another cluster of the same name.
      Take it out of the inventory, or run noded leave --yes on it to let it join.{% endif %}
  when: >-
    (_rolekey_self.name in _rolekey_nodes if _rolekey_joins
    else _rolekey_self.status.node != _rolekey_nodes.get(_rolekey_self.name, {}).get('uuid'))

- name: Read the size of the candidate pool
  ansible.builtin.command:
    argv: "{{ _rolekey_cluster + ['info', '--json', '--on-master'] }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_info
  check_mode: false
  changed_when: false

# While the pool has no room, the cluster promotes no node by itself.
- name: Close the candidate pool
  ansible.builtin.include_tasks: change.yml
  vars:
    _rolekey_change: [cluster, modify, "--candidate-pool-size={{ _rolekey_pool_size }}"]
  run_once: true
  when: _rolekey_pool_size | int < (_rolekey_info.stdout | from_json).candidate_pool_size

- name: Add the new nodes
  ansible.builtin.include_tasks: join.yml
  when: _rolekey_joining | length > 0

- name: Plan roles and tags
  ansible.builtin.set_fact:
    _rolekey_plan: "{{ lookup('ansible.builtin.template', 'plan.j2') | from_yaml }}"
  run_once: true

- name: Promote the chosen candidates
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_plan.promotions }}"
  loop_control:
    loop_var: _rolekey_change
  run_once: true

- name: Keep the master role among the chosen candidates
  ansible.builtin.include_tasks: handover.yml
  run_once: true
  when: _rolekey_plan.demoted | length > 0

- name: Demote the other candidates, and set flags and tags
  ansible.builtin.include_tasks: change.yml
  loop: "{{ _rolekey_plan.changes }}"
  loop_control:
    loop_var: _rolekey_change
  run_once: true

- name: List the jobs, to tell later ones from them
  ansible.builtin.command:
    argv: "{{ _rolekey_list_jobs }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_jobs_before
  changed_when: false
  when: not ansible_check_mode and _rolekey_files | selectattr('path') | list | length > 0

# The grants come last, because they may name people.
- name: Apply the files
  ansible.builtin.include_tasks: apply.yml
  loop: "{{ _rolekey_files | selectattr('path') | list }}"
  loop_control:
    loop_var: _rolekey_file
    label: "{{ _rolekey_file.path }}"
  run_once: true

# This also finds what an earlier run has left open.
- name: Look for revoked access that remains
  ansible.builtin.command:
    argv: "{{ _rolekey_cluster + ['remaining', '--on-master'] }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_remaining
  check_mode: false
  changed_when: false
  failed_when: _rolekey_remaining.rc not in [0, 3]

- name: Report what is not in force on all nodes
  ansible.builtin.debug:
    msg: "{{ pending }}"
  vars:
    remaining: "{{ ['Revoked access remains:'] + _rolekey_remaining.stdout_lines if _rolekey_remaining.rc == 3 else [] }}"
    pending: "{{ _rolekey_plan.pending + _rolekey_pending + remaining }}"
  run_once: true
  when: pending | length > 0
  failed_when: rolekey_fail_on_pending | bool
