- hosts: rolekey
  remote_user: root
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Require that Rolekey's lines have the key with which you log in
      ansible.builtin.command:
        argv: [grep, -Eq, "expiry-time=.* {{ lookup('file', 'alice.pub').split()[1] | regex_escape }} ", /root/.ssh/authorized_keys]
      changed_when: false
      check_mode: false

    - name: Delete the old lines
      ansible.builtin.lineinfile:
        path: /root/.ssh/authorized_keys
        line: "{{ item }}"
        state: absent
      loop: "{{ lookup('file', 'old_keys').splitlines() }}"

    - ansible.builtin.meta: reset_connection

    - name: Log in again
      ansible.builtin.ping:
