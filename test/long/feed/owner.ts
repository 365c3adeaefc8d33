/**
 * A server for `run.ts`. It is no `dynamesh start`, which has no flag for a short grace period.
 * Arguments: its options as JSON.
 */
import { createPeer, type PeerOptions } from '../../../src/entry/nodejs.ts'

const peer = await createPeer(JSON.parse(process.argv[2] ?? '') as PeerOptions)
const report = (): void => {
  const up = peer.members().filter(({ status }) => status === 'up').length
  process.send?.({
    peerId: peer.peerId,
    addresses: peer.status().addresses,
    up,
    metrics: peer.metrics()
  })
}
process.on('message', evicted => void peer.evict(evicted as string, { force: true }))
process.on('disconnect', () => process.exit(1))
setInterval(report, 200)
