# Installs the package on a host, and sets its _rolekey_found.

- ansible.builtin.import_tasks: variables.yml

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ rolekey_deb }}"
    dest: /var/cache/rolekey.deb
    mode: "0644"
  register: _rolekey_copy
  when: rolekey_deb | length > 0

- name: Install the package
  ansible.builtin.apt:
    deb: "{{ '/var/cache/rolekey.deb' if rolekey_deb else omit }}"
    name: "{{ omit if rolekey_deb else rolekey_package }}"
  register: _rolekey_install
  when:
    - (rolekey_deb ~ rolekey_package) | length > 0
    - not (ansible_check_mode and _rolekey_copy is changed)
    - _rolekey_copy is not unreachable

- name: Require that the host has answered
  ansible.builtin.fail:
    msg: "{{ (_rolekey_copy if _rolekey_copy is unreachable else _rolekey_install).msg }}"
  when: _rolekey_copy is unreachable or _rolekey_install is unreachable

- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Read the state of the node
    _rolekey_argv: [noded, status, --json]
    _rolekey_on: "{{ inventory_hostname }}"
    # 127 means not found: check mode has not installed the program.
    _rolekey_codes: "{{ [0, 127] if ansible_check_mode else [0] }}"

- name: Note the state of the node, and what it shall be
  ansible.builtin.set_fact:
    _rolekey_found:
      name: "{{ rolekey_node_name | lower }}"
      address_option: "{{ ['--address', rolekey_address] if rolekey_address else [] }}"
      account: "{{ rolekey_ssh_user or (_rolekey_result.stdout | from_json if _rolekey_result.rc == 0 else {}).ssh_account | default('root') }}"
      master_capable: "{{ rolekey_master_capable | bool }}"
      manages_tags: "{{ rolekey_tags is defined }}"
      tags: "{{ rolekey_tags | default([]) }}"
      status: "{{ _rolekey_result.stdout | from_json if _rolekey_result.rc == 0 else {'state': 'none'} }}"

- name: Refuse a removed node, and one of another cluster
  ansible.builtin.fail:
    msg: "{{ refusal }}"
  vars:
    status: "{{ _rolekey_found.status }}"
    refusal: >-
      {%- if status.state == 'removed' -%}
      This node was removed from its cluster. Take it out of the inventory, or run noded leave --yes on it to let it join again.
      {%- elif status.state != 'member' -%}
      {%- elif status.cluster_name is not defined -%}
      noded does not name its cluster. {{ status.problem }}
      {%- elif status.cluster_name != rolekey_cluster_name | lower -%}
      This machine is a node of another cluster, {{ status.cluster_name }}.
      {%- elif status.name != _rolekey_found.name -%}
      This machine is the node {{ status.name }}, not {{ _rolekey_found.name }}. Set rolekey_node_name, or use gnt-node rename.
      {%- endif -%}
  when: refusal | default('', true) | length > 0

- name: Set the account
  ansible.builtin.include_tasks: account.yml
  when: rolekey_ssh_user | length > 0

- name: Install the emergency key
  ansible.builtin.include_tasks: emergency.yml
  when: rolekey_emergency_key | length > 0

- name: Note that the host is prepared
  ansible.builtin.set_fact:
    _rolekey_self: "{{ _rolekey_found }}"
