import { render } from 'preact'
import { App } from './app.tsx'
import { markAllText } from './parts/text/invisible.ts'
import { finishSignIn } from './parts/sso/flow.ts'

markAllText()
const isDone = await finishSignIn()
render(isDone ? <main>You can close this tab.</main> : <App />, document.getElementById('app')!)
