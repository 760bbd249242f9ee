# Input of kops_fields.rs. `base` imports with nothing missing. Each field of `more` is added to it alone.
base:
  clusters:
    kubernetesVersion: v1.34.2
    configBase: s3://state/shop
    dnsZone: k8s.example.com
    kubernetesApiAccess: [198.51.100.0/24]
    sshAccess: [198.51.100.0/24]
    networkCIDR: 172.20.0.0/16
    networking: {cilium: {hubble: {enabled: true}}}
    subnets: [{name: a, zone: us-east-1a, type: Public}, {name: b, zone: us-east-1b, type: Public}]
    api: {loadBalancer: {type: Public}}
    etcdClusters: [{name: main, manager: {env: [{name: ETCD_QUOTA_BACKEND_BYTES, value: "4294967296"}]}}]
    authentication:
      aws: {identityMappings: [{arn: "arn:aws:iam::123456789012:role/admins", groups: ["system:masters"]}]}
    kubeAPIServer:
      oidcIssuerURL: https://id.example.com
      oidcClientID: kubernetes
      oidcGroupsClaim: teams
      enableAdmissionPlugins: [AlwaysPullImages, PersistentVolumeLabel]
      featureGates: {TTLAfterFinished: "true"}
      auditPolicyFile: /srv/audit.yaml
    fileAssets: [{path: /srv/audit.yaml, content: "kind: Policy"}]
    hooks: [{name: tune, manifest: ExecStart=/bin/true}]
    awsLoadBalancerController: {enabled: true, memoryLimit: 1Gi}
    certManager: {enabled: true, defaultIssuer: acme}
    clusterAutoscaler: {enabled: true, scaleDownUnneededTime: 5m0s}
    externalDns: {provider: external-dns, watchNamespace: shop}
    metricsServer: {enabled: true}
    snapshotController: {enabled: true}
    kubeDNS: {memoryLimit: 300Mi, upstreamNameservers: [9.9.9.9]}
    serviceAccountIssuerDiscovery: {discoveryStore: s3://issuers/shop}
    iam:
      useServiceAccountExternalPermissions: true
      serviceAccountExternalPermissions:
      - {namespace: shop, name: web, aws: {inlinePolicy: '[{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}]'}}
  instancegroups:
    role: Node
    subnets: [a]
    minSize: 1
    maxSize: 20
    machineType: t3.large
    mixedInstancesPolicy: {onDemandAboveBase: 0}
    additionalUserData: [{name: a.sh, type: text/x-shellscript, content: id}]
    fileAssets: [{path: /srv/a, content: a}]
    hooks: [{name: b, manifest: ExecStart=/bin/true}]

more:
  clusters:
    additionalSans: [a.example.com]
    api: {loadBalancer: {class: Network, useForInternalApi: true}}
    authentication: {aws: {backendMode: CRD, clusterID: a, identityMappings: [{username: a}]}}
    awsLoadBalancerController: {enableShield: true, enableWAF: true, enableWAFv2: true}
    certManager: {managed: true, nameservers: [9.9.9.9], hostedZoneIDs: [Z1]}
    channel: stable
    cloudConfig: {manageStorageClasses: true, awsEBSCSIDriver: {enabled: true, managed: true}}
    cloudProvider: aws
    clusterAutoscaler: {expander: priority, skipNodesWithSystemPods: true}
    clusterDNSDomain: cluster.local
    configStore: s3://state/shop
    containerRuntime: containerd
    egressProxy: {httpProxy: {host: proxy, port: 8}, excludes: a}
    encryptionConfig: true
    etcdClusters:
    - provider: Manager
      cpuRequest: 200m
      etcdMembers: [{name: a, instanceGroup: a, encryptedVolume: true, kmsKeyId: a}]
      manager: {backupInterval: 1h0m0s, backupRetentionDays: 30, image: a, logLevel: 3, discoveryPollInterval: 1m}
    externalDns: {disable: true, watchIngress: true}
    fileAssets: [{name: a, mode: "0400", roles: [Bastion], isBase64: true}]
    hooks: [{disabled: true, useRawManifest: true, execContainer: {image: a}}]
    iam: {legacy: true, allowContainerRegistry: true}
    isolateMasters: true
    kubeAPIServer: {anonymousAuth: true, oidcRequiredClaim: [a=b], oidcUsernameClaim: email, oidcCAFile: /a}
    kubeDNS: {provider: CoreDNS, replicas: 3, nodeLocalDNS: {enabled: true}}
    kubeProxy: {enabled: true, conntrackMin: 5}
    kubelet: {anonymousAuth: true, authenticationTokenWebhook: true, authorizationMode: Webhook, maxPods: 60}
    masterInternalName: a
    masterKubelet: {maxPods: 60}
    metricsServer: {insecure: true}
    networking: {calico: {majorVersion: v3}, cilium: {enableEncryption: true, ipam: eni}}
    nodeTerminationHandler: {enabled: true}
    rollingUpdate: {maxSurge: 2, drainAndTerminate: true}
    secretStore: s3://state/shop
    serviceAccountIssuerDiscovery: {enableAWSOIDCProvider: true}
    subnets: [{id: subnet-0123abcd, cidr: 172.20.0.0/24, egress: External}]
    topology: {masters: private, nodes: private, dns: {type: Private}}
    updatePolicy: automatic
    useHostCertificates: true
  instancegroups:
    associatePublicIp: true
    autoscale: true
    compressUserData: true
    detailedInstanceMonitoring: true
    image: ubuntu/ubuntu-focal-20.04
    instanceMetadata: {httpPutResponseHopLimit: 2, httpTokens: required}
    instanceProtection: true
    manager: CloudGroup
    maxPrice: "0.1"
    mixedInstancesPolicy: {onDemandBase: 2, instances: [m5.large]}
    rootVolumeDeleteOnTermination: true
    rootVolumeEncryption: true
    tenancy: default

# No value of these changes anything.
meaningless: >
  channel configBase configStore secretStore masterInternalName compressUserData fileAssets.name metricsServer.insecure
  authentication.aws.clusterID networking.calico.majorVersion etcdClusters.provider etcdClusters.etcdMembers.name
  etcdClusters.etcdMembers.instanceGroup etcdClusters.manager.image etcdClusters.manager.logLevel
  etcdClusters.manager.discoveryPollInterval topology.masters topology.nodes

# What kops has or writes by default, and the new cluster has anyway.
defaults: >
  clusterAutoscaler.skipNodesWithLocalStorage=true clusterAutoscaler.skipNodesWithSystemPods=true containerd.skipInstall=false
  api.loadBalancer.class=Network api.loadBalancer.useForInternalApi=false associatePublicIp=true authentication.aws.backendMode=CRD
  autoscale=true awsLoadBalancerController.enableShield=false awsLoadBalancerController.enableWAF=false
  awsLoadBalancerController.enableWAFv2=false certManager.managed=true cloudConfig.awsEBSCSIDriver.enabled=true
  cloudConfig.awsEBSCSIDriver.managed=true cloudConfig.manageStorageClasses=true cloudProvider=aws clusterDNSDomain=cluster.local
  containerRuntime=containerd containerd.gvisor.enabled=false containerd.nvidiaGPU.enabled=false detailedInstanceMonitoring=false
  encryptionConfig=false etcdClusters.etcdMembers.encryptedVolume=true externalDns.disable=false
  externalDns.watchIngress=true fileAssets.isBase64=false hooks.disabled=false hooks.useRawManifest=false
  iam.allowContainerRegistry=false iam.legacy=false instanceMetadata.httpTokens=required instanceProtection=false
  isolateMasters=false karpenter.enabled=false kubeDNS.nodeLocalDNS.enabled=false kubeDNS.provider=CoreDNS kubeProxy.enabled=true
  kubelet.anonymousAuth=false kubelet.authenticationTokenWebhook=true kubelet.authorizationMode=Webhook manager=CloudGroup
  masterKubelet.anonymousAuth=false masterKubelet.authenticationTokenWebhook=true
  networking.cilium.gatewayAPI.enabled=false networking.cilium.ingress.enabled=false nodeProblemDetector.enabled=false
  podIdentityWebhook.enabled=false rollingUpdate.drainAndTerminate=true rootVolumeDeleteOnTermination=true
  rootVolumeEncryption=true serviceAccountIssuerDiscovery.enableAWSOIDCProvider=true
  tenancy=default updatePolicy=automatic useHostCertificates=false
