/**
 * Lets libp2p start inside Cloudflare's workerd. The lock of its peer store (the package `mortice`)
 * opens a `BroadcastChannel` to other threads. workerd has neither, so a silent channel is enough.
 */
export function supplyMissingChannel(): void {
  if ('BroadcastChannel' in globalThis) return
  class SilentChannel extends EventTarget {
    postMessage(): void {}
    close(): void {}
  }
  Object.assign(globalThis, { BroadcastChannel: SilentChannel })
}
