# See dynamo-containers(7), or shared/docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [nodes.yaml, tools.yaml]
images:
  # Where you pushed the image.
  - { name: dynamo, newName: registry.example/dynamo, newTag: "1" }
