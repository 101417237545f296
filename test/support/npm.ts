/** The environment for npm. A registry can need the additional CAs, which `test/run.js` passes under another name. */
export const npmEnvironment: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env.TEST_EXTRA_CA_CERTS, ...process.env,
}
