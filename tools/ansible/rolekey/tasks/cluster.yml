# Finds or creates the cluster, and prepares it for new nodes.

- ansible.builtin.import_tasks: survey.yml
  vars:
    _rolekey_asked: "{{ rolekey_candidates | reject('in', ansible_play_batch) | list }}"

- name: Refuse to go on without exactly one cluster
  ansible.builtin.fail:
    msg: "{{ _rolekey.refusal }}"
  when: _rolekey.refusal | length > 0

- name: Create the cluster
  ansible.builtin.include_tasks: create.yml
  when: not _rolekey.control

# In check mode there is nothing to ask if the cluster would be created.
- when: _rolekey.control | length > 0
  block:
    - ansible.builtin.import_tasks: nodes.yml

    - name: Refuse a machine that contradicts the list of nodes
      ansible.builtin.fail:
        msg: >-
          {% if joins %}The cluster has a node {{ host.name }}, but the machine {{ item }} is not that node.
          If it was installed again, use gnt-node add --readd, or gnt-node remove and this role.
          {%- else %}The cluster does not list the node {{ host.name }}: it was removed, or is in another cluster of the same name.
          Take it out of the inventory, or run noded leave --yes on it to let it join.{% endif %}
      loop: "{{ ansible_play_batch | reject('eq', _rolekey.created) | list }}"
      vars:
        host: "{{ hostvars[item]._rolekey_self }}"
        joins: "{{ host.status.state != 'member' }}"
      when: (host.name in _rolekey_nodes if joins else host.status.node != _rolekey_nodes.get(host.name, {}).get('uuid'))

    - ansible.builtin.import_tasks: run.yml
      vars:
        _rolekey_title: Read the size of the candidate pool
        _rolekey_argv: "{{ _rolekey_cluster + ['info', '--json', '--on-master'] }}"

    - name: Note the size of the pool
      ansible.builtin.set_fact:
        _rolekey_pool_limit: "{{ (_rolekey_result.stdout | from_json).candidate_pool_size }}"

    # While the pool has no room, the cluster promotes no node by itself.
    - name: Close the candidate pool
      ansible.builtin.include_tasks: change.yml
      vars:
        _rolekey_change: [cluster, modify, "--candidate-pool-size={{ _rolekey_pool_size }}"]
      when: _rolekey_pool_size | int < _rolekey_pool_limit | int
