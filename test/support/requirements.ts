import { spawnSync } from 'node:child_process'

/** The programs that tests use, and where to get them. `.ci/install` installs each of them. */
const packages = {
  caddy: 'conda-forge package: caddy',
  chromium: 'Debian package: chromium',
  consul: 'conda-forge package: consul',
  curl: 'Debian package: curl',
  dnsmasq: 'Debian package: dnsmasq-base',
  'docker-compose': 'conda-forge package: docker-compose',
  etcd: 'conda-forge package: etcd',
  etcdctl: 'conda-forge package: etcd',
  faketime: 'Debian package: faketime',
  gcc: 'Debian package: gcc',
  go: 'conda-forge package: go',
  haproxy: 'Debian package: haproxy',
  helm: 'conda-forge package: kubernetes-helm',
  ip: 'Debian package: iproute2',
  javac: 'Debian package: default-jdk-headless',
  jq: 'Debian package: jq',
  'kube-apiserver': 'conda-forge package: kubernetes-server',
  kubectl: 'conda-forge package: kubernetes-client',
  mvn: 'Debian package: maven',
  nft: 'Debian package: nftables',
  nginx: 'Debian package: nginx-light',
  prometheus: 'Debian package: prometheus',
  promtool: 'Debian package: prometheus',
  python3: 'Debian package: python3',
  staticcheck: 'go install honnef.co/go/tools/cmd/staticcheck@v0.8.2',
  strace: 'Debian package: strace',
  traefik: 'conda-forge package: traefik',
  varnishd: 'Debian package: varnish',
}

export type Program = keyof typeof packages

/**
 * Returns the `skip` option for a test that needs these programs on the PATH.
 *
 * @throws Error with CI=true, if a program is missing
 */
export function without (...programs: Program[]): string | false {
  const missing = programs.find((program) => spawnSync('which', [program]).status !== 0)
  return skipOutsideCi(missing !== undefined && `requires ${missing} (${packages[missing]})`)
}

/**
 * Returns the `skip` option for a test with a requirement that CI must meet.
 *
 * @param reason names the missing requirement, or is false if nothing is missing
 * @throws Error with CI=true, if there is a reason
 */
export function skipOutsideCi (reason: string | false): string | false {
  if (reason !== false && process.env.CI === 'true') throw new Error(`cannot skip tests with CI=true: ${reason}`)
  return reason
}
