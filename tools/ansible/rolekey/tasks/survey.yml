# Sets _rolekey_self for each host, and _rolekey (templates/survey.j2) for all.

- name: Read the state of the node
  ansible.builtin.command:
    argv: [noded, status, --json]
  register: _rolekey_status
  check_mode: false
  changed_when: false
  # 2 is the number of ENOENT: check mode has not installed the program.
  failed_when: _rolekey_status.rc not in ([0, 2] if ansible_check_mode else [0])

- name: Note the state of the node, and what it shall be
  ansible.builtin.set_fact:
    _rolekey_self:
      name: "{{ rolekey_node_name | lower }}"
      master_capable: "{{ rolekey_master_capable | bool }}"
      manages_tags: "{{ rolekey_tags is defined }}"
      tags: "{{ rolekey_tags | default([]) | map('string') | list }}"
      status: "{{ _rolekey_status.stdout | from_json if _rolekey_status.rc == 0 else {'state': 'none'} }}"

- name: Refuse a removed node, and one of another cluster
  ansible.builtin.fail:
    msg: "{{ refusal }}"
  vars:
    status: "{{ _rolekey_self.status }}"
    refusal: >-
      {%- if status.state == 'removed' -%}
      This node was removed from its cluster. Take it out of the inventory, or run noded leave --yes on it to let it join again.
      {%- elif status.state != 'member' -%}
      {%- elif status.cluster_name is not defined -%}
      noded does not name its cluster, which it does from release 0.3.0 on. {{ status.problem }}
      {%- elif status.cluster_name != rolekey_cluster_name | lower -%}
      This machine is a node of another cluster, {{ status.cluster_name }}.
      {%- elif status.name != _rolekey_self.name -%}
      This machine is the node {{ status.name }}, not {{ _rolekey_self.name }}. Set rolekey_node_name, or use gnt-node rename.
      {%- endif -%}
  when: refusal | default('', true) | length > 0

# The first host does it. With run_once, an unreachable candidate would end the play in spite of ignore_unreachable.
- name: Read the state of the candidates that this run leaves out
  ansible.builtin.command:
    argv: [noded, status, --json]
  loop: "{{ rolekey_candidates | reject('in', ansible_play_batch) | list if inventory_hostname == ansible_play_batch[0] else [] }}"
  delegate_to: "{{ item }}"
  register: _rolekey_others
  ignore_unreachable: true
  check_mode: false
  changed_when: false
  failed_when: false

- name: Choose the candidate that runs the commands
  ansible.builtin.set_fact:
    _rolekey: "{{ lookup('ansible.builtin.template', 'survey.j2') | from_yaml }}"
    _rolekey_pending: []
  run_once: true

- name: Refuse to go on without exactly one cluster
  ansible.builtin.fail:
    msg: "{{ _rolekey.refusal }}"
  run_once: true
  when: _rolekey.refusal | length > 0
