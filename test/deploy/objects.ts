import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { runTool } from './tools.ts'
import { project } from '../support/project.ts'
import { tempDir } from '../support/temp-dir.ts'

/** A Kubernetes object with the fields that tests use. */
export interface KubernetesObject {
  apiVersion: string
  kind: string
  metadata: { name: string, namespace?: string, labels?: Record<string, string> }
  [field: string]: any
}

export const manifestsDir = join(project, 'deploy/kubernetes')
export const chartDir = join(project, 'deploy/helm/changewell')
export const controllerChartDir = join(project, 'deploy/helm/controller')
export const valuesDir = join(project, 'test/kubernetes/chart')

/** Arguments of `helm template`: the release name and the values. */
export const variants = {
  default: ['changewell'],
  everything: ['green', '--values', join(valuesDir, 'everything.values')],
  awkward: ['123', '--values', join(valuesDir, 'awkward.values')],
}

/** Parses all objects in a YAML text. Kubernetes uses YAML 1.1, which parses `yes` as a boolean. */
export function objectsOf (text: string): KubernetesObject[] {
  const documents = parseAllDocuments(text, { version: '1.1' })
  const errors = documents.flatMap((document) => document.errors)
  if (errors.length > 0) throw new Error(errors.join('; '))
  return documents.map((document) => document.toJS() as KubernetesObject | null).filter((object) => object !== null)
}

export function objectsIn (path: string): KubernetesObject[] {
  return objectsOf(readFileSync(path, 'utf8'))
}

/** Objects that `kubectl apply -k` creates from a directory. */
export function kustomize (directory: string): KubernetesObject[] {
  return objectsOf(runTool('kubectl', ['kustomize', directory]))
}

/** Renders a chart in the namespace `space` for the oldest supported Kubernetes. */
export function template ([release = '', ...options]: readonly string[], chart = chartDir): KubernetesObject[] {
  return objectsOf(runTool('helm', ['template', release, chart, '--namespace', 'space', '--kube-version', '1.21.0', ...options]))
}

const cache = new Map<string, KubernetesObject[]>()

function cached (name: string, render: () => KubernetesObject[]): KubernetesObject[] {
  if (!cache.has(name)) cache.set(name, render())
  return cache.get(name)!
}

/** The manifests without components. */
export function manifests (): KubernetesObject[] {
  return cached('manifests', () => kustomize(manifestsDir))
}

/** The manifests with all compatible components, or with the component insecure-peers. */
export function kustomized (variant: 'everything' | 'insecure-peers'): KubernetesObject[] {
  return cached(`manifests ${variant}`, () => kustomize(join(project, 'test/kubernetes/kustomize', variant)))
}

/** The chart with default values, with all optional features, or with edge cases. */
export function rendered (variant: keyof typeof variants): KubernetesObject[] {
  return cached(`chart ${variant}`, () => template(variants[variant]))
}

/** Notes that helm prints after an installation. `helm template` omits them, so a copy of the chart renders them. */
export function renderedNotes (t: Test, args: readonly string[]): string {
  const copy = tempDir(t)
  cpSync(chartDir, copy, { recursive: true })
  const notes = readFileSync(join(chartDir, 'templates/NOTES.txt'), 'utf8')
  writeFileSync(join(copy, 'templates/notes.yaml'), `{{ define "notes" }}${notes}{{ end }}notes: {{ include "notes" . | toJson }}`)
  return template([...args, '--show-only', 'templates/notes.yaml'], copy)[0]!.notes
}

export function valuesIn (path: string): Record<string, any> {
  return parse(readFileSync(path, 'utf8'), { version: '1.1' })
}

export function ofKind (objects: KubernetesObject[], kind: string): KubernetesObject[] {
  return objects.filter((object) => object.kind === kind)
}

/** Returns the environment of a container, with variable references expanded for a pod in the namespace `space`. */
export function environmentOf (
  container: { env: { name: string, value?: string }[] }, pod = 'pod-0'
): Record<string, string> {
  const known: Record<string, string> = { POD_NAME: pod, POD_NAMESPACE: 'space' }
  return Object.fromEntries(container.env.filter(({ value }) => value !== undefined)
    .map(({ name, value }) => [name, value!.replace(/\$\((\w+)\)/g, (_, variable: string) => known[variable]!)]))
}
