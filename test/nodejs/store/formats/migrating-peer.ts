/**
 * A process that starts a peer on a folder. It prints the progress of the migration, and at last
 * its peak heap in bytes.
 */
import { createPeer } from '../../../../src/entry/nodejs.ts'
import { clusterName } from '../../../setup/first-format/fixture.ts'

let heapBytesMax = 0
const quiet = (): void => undefined
const warn = (message: string, details?: Readonly<Record<string, unknown>>): void => {
  globalThis.gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  heapBytesMax = Math.max(heapBytesMax, heapUsed + arrayBuffers)
  console.log(JSON.stringify({ message, ...details }))
}
const peer = await createPeer({
  cluster: clusterName,
  storage: process.argv[2] ?? '',
  listen: [],
  logger: { debug: quiet, info: quiet, warn }
})
console.log(JSON.stringify({ heapBytesMax }))
await peer.stop()
