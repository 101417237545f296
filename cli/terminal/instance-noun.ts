/**
 * Returns the word for an instance in a message to this stream. Scripts search for the sentences
 * of release 0.4.0, so a pipe keeps the word of that release. A new sentence just says "instance".
 */
export function instanceNoun (stream: NodeJS.WriteStream): 'instance' | 'consumer' {
  return stream.isTTY ? 'instance' : 'consumer'
}
