- hosts: rolekey
  remote_user: root
  gather_facts: false
  roles:
    - role: rolekey
      rolekey_deb: rolekey.deb
      rolekey_recovery_recipients: ["{{ lookup('file', 'alice.pub') }}"]
      rolekey_team_file: team.toml
      rolekey_grants_file: grants.toml
