# Once: `docker run --rm tribe secrets > secrets.env`. Then, and after each edit: `kubectl apply -k .`
resources: [tribe.yaml, backup.yaml]
images: [{name: tribe, newName: registry.example.com/tribe, newTag: 0.13.0}]
# The number of nodes in cluster.json.
replicas: [{name: tribe, count: 3}]
# Nodes reread the file. With a hash in its name, each edit would restart them.
configMapGenerator: [{name: tribe, files: [cluster.json], options: {disableNameSuffixHash: true}}]
# This name does get a hash, so new secrets restart the pods one by one.
secretGenerator: [{name: tribe, envs: [secrets.env]}]
