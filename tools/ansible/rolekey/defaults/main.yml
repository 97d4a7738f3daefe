# meta/argument_specs.yml describes the variables.
rolekey_group: rolekey
rolekey_deb: ""
rolekey_package: rolekey
rolekey_emergency_key: ""
rolekey_recovery_recipients: []
rolekey_no_recovery_key: false
rolekey_init_options: []
rolekey_team_file: ""
rolekey_readmit: []
rolekey_grants_file: ""
rolekey_fail_on_pending: true

rolekey_node_name: "{{ inventory_hostname }}"
rolekey_ssh_user: ""
rolekey_address: ""
rolekey_master_capable: true
