#!/usr/bin/env node
/* Scripts and images start dist/app/main.js, so the entry of the command keeps this path. */
import '../cli/main.ts'
