import { render } from 'preact'
import { App } from './app.tsx'
import { markAllText } from './invisible.ts'
import { finishSignIn } from './sso/flow.ts'

markAllText()
const isDone = await finishSignIn()
render(isDone ? <main>You can close this tab.</main> : <App />, document.getElementById('app')!)
