galaxy_info:
  role_name: rolekey
  author: Rolekey maintainers
  description: Installs Rolekey, builds the cluster, and applies the files for people and grants.
  license: Apache-2.0
  min_ansible_version: "2.14"
dependencies: []
