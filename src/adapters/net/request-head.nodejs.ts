/**
 * Turns a request for a WebSocket that Node.js has parsed back into the bytes that the client has
 * sent. A tunnel needs those to pass the connection on to another peer, and so does the accounting
 * of a handshake's bytes.
 */

/** `headers` has alternating names and values, like `rawHeaders`. `rest` has followed them. */
export function headOf(path: string, headers: readonly string[], rest: Buffer): Buffer {
  const lines = headers.map((text, index) => (index % 2 === 0 ? `\r\n${text}: ` : text)).join('')
  return Buffer.concat([Buffer.from(`GET ${path} HTTP/1.1${lines}\r\n\r\n`, 'latin1'), rest])
}
