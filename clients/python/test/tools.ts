import { join } from 'node:path'
import { project } from '../../../test/support/project.ts'
import { skipOutsideCi } from '../../../test/support/requirements.ts'

/** A Python with the packages of requirements.txt. */
export const python = process.env.CLIENT_PYTHON ?? ''

export const withoutPythonTools = skipOutsideCi(
  python === '' && 'requires CLIENT_PYTHON: the path of a Python with clients/python/test/requirements.txt')

/** With these variables, Python imports the client from its source. */
export const pythonEnv = { ...process.env, PYTHONPATH: join(project, 'clients/python'), PYTHONUTF8: '1', PYTHONUNBUFFERED: '1' }
