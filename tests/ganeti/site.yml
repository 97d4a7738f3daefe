# What the configuration management of a site keeps on each node. The variables are in /srv/site/vars.yml.
- hosts: localhost
  gather_facts: false
  vars_files: [vars.yml]
  vars:
    ansible_python_interpreter: /usr/bin/python3
    files:
      userkeys/root: |
        {{ people }}
      userkeys/root.d/ganeti: |
        {{ machines }}
      ssh_config: |
        {{ client_first }}
        Host *
            KexAlgorithms ecdh-sha2-nistp256
      sshd_config: |
        HostKey /etc/ssh/ssh_host_rsa_key
        {{ server_first }}
        AuthorizedKeysFile /etc/ssh/userkeys/%u /etc/ssh/userkeys/%u.d/ganeti
        KbdInteractiveAuthentication no
        PasswordAuthentication no
        UsePAM yes
        Subsystem sftp /usr/lib/openssh/sftp-server
        {{ server_last }}
  tasks:
    - name: Put the files of SSH back
      ansible.builtin.copy:
        content: "{{ item.value }}"
        dest: /etc/ssh/{{ item.key }}
        mode: "0644"
      loop: "{{ files | dict2items }}"
      notify: Restart sshd
  handlers:
    - name: Restart sshd
      ansible.builtin.command: systemctl restart ssh
