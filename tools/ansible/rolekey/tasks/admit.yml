# Without --master-capable, a node is master capable unless its name was in a scope.
- ansible.builtin.import_tasks: run.yml
  vars:
    _rolekey_title: Make a join token
    _rolekey_argv: >-
      {{ _rolekey_node + ['add', '--on-master', '--ttl=10m', _rolekey_self.name] + _rolekey_self.address_option
      + ([] if _rolekey_self.master_capable else ['--master-capable=no'])
      + (['--tags=' ~ _rolekey_self.tags | join(',')] if _rolekey_self.tags else []) }}
    _rolekey_changed: "{{ _rolekey_succeeded }}"
    _rolekey_secret: true
