import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)

export const { version } = require('changewell/package.json') as { version: string }
