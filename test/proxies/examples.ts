import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { project } from '../support/project.ts'

function exampleOf (program: string): string {
  const page = readFileSync(join(project, 'docs/operating/cluster.md'), 'utf8')
  return new RegExp(`\`\`\`${program}\n(.*?)\`\`\``, 's').exec(page)![1]!
}

/** The documented configuration for one node. It listens on the given port. */
export function nginxExample (nodeUrl: string, port: number): string {
  return exampleOf('nginx')
    .replace(/( *server 10\.0\.0\.\d:9000;\n)+/, `server ${new URL(nodeUrl).host};\n`)
    .replace('listen 80;', `listen 127.0.0.1:${port};`)
}

/** @param pemFile a certificate and its key; without it, HAProxy does not use TLS */
export function haproxyExample (nodeUrl: string, port: number, pemFile?: string): string {
  return exampleOf('haproxy')
    .replace(/( *server node-[23] .*\n)+/, '')
    .replace('10.0.0.1:9000', new URL(nodeUrl).host)
    .replace(':443', `127.0.0.1:${port}`)
    .replace(/ ssl crt \S+/, pemFile === undefined ? '' : ` ssl crt ${pemFile}`)
}
