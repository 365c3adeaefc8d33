/**
 * Lets this process connect from many addresses of the loopback interface, as strangers do from
 * many machines. Linux.
 */
import { Socket } from 'node:net'

interface TcpTarget {
  port?: number
  host?: string
  path?: string
  localAddress?: string
}

/** From now on each connection to 127.0.0.1 leaves from the address that `next` gives. */
export function connectFrom(next: () => string): void {
  const connect = Reflect.get(Socket.prototype, 'connect') as (
    this: Socket,
    ...words: unknown[]
  ) => Socket
  const fromElsewhere = function (this: Socket, ...words: unknown[]): Socket {
    // Node.js itself passes its normalized arguments on as one list.
    const first: unknown = Array.isArray(words[0]) ? words[0][0] : words[0]
    if (typeof first === 'object' && first !== null) leaveFrom(first, next)
    return connect.apply(this, words)
  }
  Reflect.set(Socket.prototype, 'connect', fromElsewhere)
}

function leaveFrom(target: TcpTarget, next: () => string): void {
  if (target.path === undefined || target.path === null)
    if (target.host === '127.0.0.1') target.localAddress ??= next()
}
