- name: List the nodes
  ansible.builtin.command:
    argv: "{{ _rolekey_node + ['list', '--json', '--on-master', '-o', 'name,uuid,role,master_candidate,master_capable,isolation,reachable,tags'] }}"
  delegate_to: "{{ _rolekey.control }}"
  run_once: true
  register: _rolekey_list
  check_mode: false
  changed_when: false

- name: Note the nodes by name
  ansible.builtin.set_fact:
    _rolekey_nodes: "{{ dict(nodes | map(attribute='name') | zip(nodes)) }}"
  vars:
    nodes: "{{ _rolekey_list.stdout | from_json }}"
  run_once: true
