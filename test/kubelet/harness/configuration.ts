/* The configuration files of the parts of Kubernetes. */
import { join } from 'node:path'
import { images, nodeAddress, podRange, serviceRange, state } from './layout.ts'
import { networkPlugins } from './tools.ts'

export const kubeconfig = join(state, 'kubeconfig')
export const volumePlugins = join(state, 'volume-plugins')

/** All parts and the tests share one token. Pods use their ServiceAccounts and RBAC. */
export function configurationFiles (token: string): Record<string, string> {
  return {
    'tokens.csv': `${token},admin,admin,system:masters\n`,
    kubeconfig: JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster: { server: `https://${nodeAddress}:6443`, 'certificate-authority': join(state, 'api.crt') } }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }),
    'cni/pods.conflist': JSON.stringify(podNetwork),
    'containerd.toml': containerd,
    'kubelet.json': JSON.stringify(kubelet),
    'kube-proxy.json': JSON.stringify(kubeProxy),
    Corefile: coreDns,
  }
}

/** The node routes between the pods, so its packet filter sees all their traffic. */
const podNetwork = {
  cniVersion: '1.0.0',
  name: 'pods',
  plugins: [{
    type: 'ptp',
    ipMasq: false,
    ipam: { type: 'host-local', subnet: podRange, routes: [{ dst: serviceRange }, { dst: `${nodeAddress}/32` }] },
  }],
}

const containerd = `version = 2
# This plugin writes to /opt.
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${images.pause}"
  restrict_oom_score_adj = true
  disable_apparmor = true
  disable_hugetlb_controller = true
  cni = { bin_dir = "${networkPlugins}", conf_dir = "${state}/cni" }
`

const kubelet = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
  cgroupDriver: 'cgroupfs',
  clusterDNS: [nodeAddress],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  volumePluginDir: volumePlugins,
  makeIPTablesUtilChains: false,
  // Changed Secrets reach the pods sooner than with the default of one minute.
  syncFrequency: '15s',
  // The machine has other users, and root in a container cannot raise its limits.
  failCgroupV1: false,
  failSwapOn: false,
  oomScoreAdj: 0,
  maxOpenFiles: 4096,
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'memory.available': '100Mi', 'nodefs.available': '1%', 'imagefs.available': '1%' },
}

const kubeProxy = {
  apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
  kind: 'KubeProxyConfiguration',
  clientConnection: { kubeconfig },
  mode: 'nftables',
  clusterCIDR: podRange,
  oomScoreAdj: 0,
  // Zero leaves the settings of the kernel alone.
  conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
}

const coreDns = `cluster.local {
  bind ${nodeAddress}
  kubernetes {
    kubeconfig ${kubeconfig} test
  }
}
. {
  bind ${nodeAddress}
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`
