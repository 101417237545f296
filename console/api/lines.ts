/** Reads a response with one JSON text per line. Yields all lines that arrive together as one list. */
export async function * linesOf (response: Response): AsyncGenerator<string[]> {
  // Safari does not support `for await` with streams.
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const lines = (rest + part.value).split('\n')
      rest = lines.pop()!
      yield lines
    }
  } finally {
    // Ends the request if the caller stops early. Rejects if the connection has failed.
    reader.cancel().catch(() => {})
  }
}
