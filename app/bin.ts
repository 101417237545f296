#!/usr/bin/env node
/* The installed command. changewell.mjs has the same code as main.js, and starts much faster. */
import { usesPackage } from './uses-package.ts'

const program = usesPackage(process.argv.slice(2)) ? './main.js' : '../changewell.mjs'
await import(program)
