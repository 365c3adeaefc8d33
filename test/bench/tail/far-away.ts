/** From one SIGUSR2 to the next, all that this process writes to a socket leaves 400 ms late. */
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'

const roundTripMs = 400
const write = Reflect.get(Socket.prototype, 'write') as (...all: unknown[]) => boolean
let isFar = false
let waiting = 0
let earlier: Promise<unknown> = Promise.resolve()

process.on('SIGUSR2', () => (isFar = !isFar))
Socket.prototype.write = function (this: Socket, bytes: Uint8Array | string, ...rest: unknown[]) {
  if (!isFar && waiting === 0) return write.call(this, bytes, ...rest)
  const copy = Buffer.from(bytes)
  waiting += 1
  earlier = Promise.all([earlier, isFar && pause(roundTripMs)]).then(() => {
    waiting -= 1
    return this.writable && write.call(this, copy, ...rest)
  })
  return true
}
