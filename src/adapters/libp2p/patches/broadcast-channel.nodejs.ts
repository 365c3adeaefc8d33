/**
 * Lets a Deno process end after its peer has stopped.
 *
 * The lock of libp2p's peer store (the package `mortice`) opens a `BroadcastChannel` for ever, and
 * calls its `unref` if there is one. Deno has that method only on the class in
 * `node:worker_threads`, so it is lent to the global class here.
 */
import { BroadcastChannel as NodejsChannel } from 'node:worker_threads'

export function allowUnrefOfChannels(): void {
  const channels: object = BroadcastChannel.prototype
  if (!('unref' in channels))
    Object.defineProperty(channels, 'unref', {
      value: NodejsChannel.prototype.unref,
      configurable: true,
      writable: true
    })
}
