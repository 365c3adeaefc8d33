/**
 * Byzantine faults (*lies*) in anti-entropy: false Merkle hashes, in replies and in requests.
 * Honest owners must still repair each other, at a bounded cost.
 *
 * The *liar* is the faulty member, and `liar.alters` rewrites the messages that it sends.
 * `scene.target()` writes a new key, whose honest owners are `first` and `second`. A *sum* is a
 * Merkle hash.
 */
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { comparedPrefixesMax } from '../../../src/dynamo/core/limits.ts'
import { partitionOfKey } from '../../../src/dynamo/protocol/partition/routing.ts'
import { digestBytes } from '../../../src/dynamo/protocol/wire/trie-lists.ts'
import { repairMs, type LieScene } from './lie-scene.ts'

/** Far more round trips than all comparisons of {@link repairMs} take. */
const tripsMax = 1000
/** The depth in the trie, in bits, at which the liar stops claiming differences. */
const lieDepthMax = 40

export async function falseSums(scene: LieScene): Promise<void> {
  await falseReplies(scene, 1)
  await falseReplies(scene, comparedPrefixesMax)
  scene.expectReported('false-sums', 'culprit')
  await falseRequests(scene)
}

/**
 * Answers each comparison by claiming that all children of its first prefix differ. Each reply
 * repeats that claim `times` times.
 */
async function falseReplies(scene: LieScene, times: number): Promise<void> {
  const { cluster, liar, random } = scene
  await scene.target()
  const digests = Uint8Array.from({ length: 16 * digestBytes }, () => random.below(256))
  const nodes = Array.from({ length: times }, () => ({
    number: 0,
    digests,
    entries: new Uint8Array(0)
  }))
  const depths = new Map<number, number>()
  let trips = 0
  // This hook loses nothing. It only records the depth of each request.
  scene.loses = message => {
    if (message.type === 'compare') depths.set(message.id, message.prefixes[0]?.depth ?? 0)
    return false
  }
  liar.alters = message => {
    if (message.type !== 'compared' || ++trips > tripsMax) return undefined
    // The liar stops above the leaves of the tree, where digests would give it away.
    return {
      ...message,
      later: [],
      nodes: (depths.get(message.id) ?? 0) < lieDepthMax ? nodes : []
    }
  }
  await cluster.run(repairMs)
  liar.alters = scene.loses = undefined
  if (trips > tripsMax)
    scene.found(`BLOCKED: false sums keep comparisons going for more than ${tripsMax} round trips`)
}

/**
 * Claims to have many more keys than a stale owner has, so that this owner may wait for the liar to
 * send them. The owner must still get the missing key from the other honest owner.
 */
async function falseRequests(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const target = await scene.target()
  const { first, second } = target
  const ring = cluster.peer(second).ringPeer?.ring()
  if (ring === undefined) return
  // An empty partition is given without a comparison, so the key is in one that has a copy.
  const partition = partitionOfKey(ring, encodeUtf8(target.key))
  let key = scene.freshKey([])
  while (partitionOfKey(ring, encodeUtf8(key)) !== partition) key = scene.freshKey([])
  const prefixes = [
    { depth: Math.log2(ring.partitions), prefix: partition, sum: { high: 1, low: 1, count: 1e6 } }
  ]
  liar.alters = message =>
    message.type === 'compare' ? { ...message, id: liar.nextId(), prefixes } : undefined
  liar.handOff(first, key, liar.record())
  for (let ms = 0; ms < 4 * repairMs && cluster.copy(second, key) === undefined; ms += 1000) {
    liar.send(second, {
      type: 'compare',
      id: liar.nextId(),
      ring: ring.digest,
      prefixes,
      source: undefined
    })
    await cluster.run(1000)
  }
  scene.expectHeld({ ...target, key }, 'while the liar claims to have more')
}
