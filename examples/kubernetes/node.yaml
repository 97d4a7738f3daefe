# /root/node.yaml on node2
{apiVersion: v1, kind: Node, metadata: {name: node2.example.com}}
