rolekey:
  hosts:
    node1.example.com:
    node2.example.com:
    node3.example.com:
      rolekey_tags: [web]
    node4.example.com:
  vars:
    rolekey_cluster_name: cluster.example.com
    rolekey_candidates: [node1.example.com, node2.example.com, node4.example.com]
