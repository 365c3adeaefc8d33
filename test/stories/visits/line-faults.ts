/**
 * Faults of a device's link to the relays, whose checks have deadlines of seconds. Another fault
 * would excuse a delay. So each of these has a visit of its own, on whatever the run has left behind.
 *
 * Each fault is a script: it breaks or slows the link, writes a value (a small `score` or a large
 * `photo`), and checks that the value arrives in time. A *viewer* is a read-only peer that observes
 * what the relays' mailboxes have. A *tunnel* is a long outage.
 */
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { text } from '../../../src/store/crdt/data-types.ts'
import { goodLine, type LineQuality } from '../relay/relay-line.ts'
import { oneOf } from '../devices/habits.ts'
import { awaitAgreement } from './agreement.ts'
import type { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'
import { Visit } from './visit.ts'

interface Stage {
  readonly scene: VisitScene
  readonly random: Prng
  readonly friend: Friend
  readonly peer: Peer
}

export type LineFault = (stage: Stage) => Promise<void>

const withinMs = {
  newEdit: 2000,
  oldEdit: 6000,
  viewer: 6000,
  overtaking: 4000,
  refill: 25_000
} as const
/** The photo takes ten seconds or more on the slow link. */
const slow = { photoBytes: 80_000, bytesPerMs: 8, visitMs: 5000 } as const

export async function playLineFault(
  scene: VisitScene,
  random: Prng,
  friend: Friend,
  fault: LineFault
): Promise<void> {
  const visit = new Visit(scene, random, 0, [friend])
  await visit.open()
  await awaitAgreement(scene, [friend])
  const peer = friend.pages[0]?.peer
  if (peer !== undefined) await fault({ scene, random, friend, peer })
  await visit.close()
}

/** An outage ends during the visit, after the backoff has grown. The page then stays open. */
export const tunnel: LineFault = async stage => {
  const { scene, random, friend, peer } = stage
  const endOutage = friend.device.beginOutage(oneOf(random, ['offline', 'silent'] as const))
  await scene.cluster.run(6000)
  if (peer.group().snapshot().mailbox === 'synced')
    scene.found('INVENTED', `${friend.name} says 'synced' in a tunnel`)
  await write(stage, 'score', 10_000 + random.below(40_000))
  endOutage()
  if (random.below(2) === 0) await write(stage, 'score', withinMs.newEdit)
  else await scene.cluster.run(withinMs.oldEdit)
  if (peer.group().snapshot().isInMailbox !== true)
    scene.found('STUCK', `an edit of ${friend.name} stays on her device after a tunnel`)
  await idlePages(stage)
}

/**
 * Checks two changes that no frame announces: a broken socket, and an emptied relay. An idle page
 * makes no request, so its heartbeats must notice them.
 */
async function idlePages(stage: Stage): Promise<void> {
  const { scene, random, friend } = stage
  const { cluster, relays } = scene
  const viewer = addViewer(scene, goodLine())
  await cluster.run(withinMs.viewer)
  const fault = oneOf(random, ['dead', 'held'] as const)
  for (const relay of relays.all) relay.breakSockets(fault)
  const score = await write(stage, 'score', 2 * withinMs.viewer)
  if ((await shownAt(scene, viewer, 'score')) !== score)
    scene.found('OUTDATED', `the viewer ${viewer} trusts a socket that is ${fault}`)
  removeViewer(scene, viewer)

  for (const relay of relays.all) relay.emptyBucket()
  relays.deliverable.clear()
  await cluster.run(withinMs.refill)
  const newcomer = addViewer(scene, goodLine())
  await cluster.run(withinMs.viewer)
  if ((await shownAt(scene, newcomer, 'score')) !== score)
    scene.found('STUCK', `the idle page of ${friend.name} does not refill an emptied relay`)
  removeViewer(scene, newcomer)
}

/** A score changes several times during each request of a viewer. */
export const slowViewer: LineFault = async stage => {
  const { scene, random } = stage
  const viewer = addViewer(scene, { ...goodLine(), delayMs: 250 + random.below(200) })
  for (let change = 0; change < 40; change++) await write(stage, 'score', 333)
  const shownMs = Number((await shownAt(scene, viewer, 'score')) ?? 0)
  if (scene.nowMs - shownMs > withinMs.viewer)
    scene.found('OUTDATED', `the viewer ${viewer} does not follow a score on a slow link`)
  removeViewer(scene, viewer)
}

/** A segment takes longer than a visit, first on its way up and then on its way down. */
export const longSegment: LineFault = async stage => {
  const { scene, random, friend } = stage
  const { cluster } = scene
  const photo = toBase64Url(Uint8Array.from({ length: slow.photoBytes }, () => random.below(256)))
  const line = goodLine()
  const viewer = addViewer(scene, line)
  friend.line.bytesPerMs = slow.bytesPerMs
  await write(stage, 'photo', 1000 + random.below(3000), photo)
  const score = await write(stage, 'score', withinMs.overtaking)
  if ((await shownAt(scene, viewer, 'score')) !== score)
    scene.found('STUCK', `a photo holds up a small edit of ${friend.name}`)
  cluster.crash(viewer)
  friend.line.bytesPerMs = Infinity
  await awaitAgreement(scene, [friend])

  line.bytesPerMs = slow.bytesPerMs
  for (let visit = 0; visit < 5; visit++) {
    cluster.crash(viewer)
    cluster.start(viewer)
    await cluster.run(slow.visitMs)
  }
  if ((await shownAt(scene, viewer, 'photo')) !== photo)
    scene.found('STUCK', `the viewer ${viewer} never gets a photo that outlasts each visit`)
  removeViewer(scene, viewer)
  // The rest of the run is cheaper without the photo.
  await write(stage, 'photo', 1000)
}

/** Writes a value, by default the time, and lets `thenMs` pass. */
async function write(
  { scene, peer }: Stage,
  id: string,
  thenMs: number,
  value = String(scene.nowMs)
): Promise<string> {
  scene.cluster.time.watch(boardOf(peer).put(id, value))
  await scene.cluster.run(thenMs)
  return value
}

function addViewer({ cluster, relays }: VisitScene, line: LineQuality): PeerId {
  return cluster.add({ durable: false, isEntrance: false, ...relays.viewerProfile(line) })
}

/**
 * Removes a viewer. She passes nothing on, so her disk must not count as a surviving copy of an
 * edit.
 */
function removeViewer({ cluster, disks }: VisitScene, viewer: PeerId): void {
  cluster.crash(viewer)
  cluster.departed.add(viewer)
  disks.replace(viewer)
}

async function shownAt(
  { cluster }: VisitScene,
  viewer: PeerId,
  id: string
): Promise<string | undefined> {
  return (await cluster.ask(viewer, peer => boardOf(peer).get(id))).value
}

function boardOf(peer: Peer): DataTypeCollection<string> {
  return peer.collection('board', { of: text() })
}
