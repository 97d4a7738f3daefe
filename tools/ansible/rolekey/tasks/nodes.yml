- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: List the nodes
    _rolekey_argv: "{{ _rolekey_node + ['list', '--json', '--on-master', '-o', 'name,uuid,role,master_candidate,master_capable,isolation,reachable,tags'] }}"

- name: Note the nodes by name
  ansible.builtin.set_fact:
    _rolekey_nodes: "{{ dict(nodes | map(attribute='name') | zip(nodes)) }}"
  vars:
    nodes: "{{ _rolekey_result.stdout | from_json }}"
