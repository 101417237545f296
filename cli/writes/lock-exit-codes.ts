/** Exit codes of `lock`, `elect` and `--if-lock`. Other programs rarely use these numbers. */
export const exitCodes = { timeout: 75, lost: 76 }
