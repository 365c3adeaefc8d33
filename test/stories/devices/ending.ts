/**
 * The liveness checks at the end of a run with devices. The faults have stopped, and every app is
 * open with all its screens. Soon every call has ended, every device says "on the server", and
 * every screen is current and shows what the owners have.
 *
 * The checks poll until the run is quiescent (*at rest*) twice in a row, or a deadline has passed.
 * Then the owners' values are compared with the reference model (`edits.ts`).
 *
 * A *screen* is a live query, and a *place* is an entry's address. Each edit adds a unique *mark*
 * to its entry's value. To *excuse* a finding is to count it as a known, tolerated case.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { sortedJson } from '../../../src/store/crdt/dot-store.ts'
import { lists, openList, type AppVersion, type Value } from './app.ts'
import type { Device } from './device.ts'
import { keyOf, namesOf, type EntryAddress } from './edits.ts'
import type { Checker, Scene } from './scene.ts'
import type { User } from './user.ts'
import type { ValueChecks } from './value-checks.ts'

/** The owners' entries by their keys, as the second version of the app reads them. */
type OwnerValues = ReadonlyMap<string, Value>

/** A reason why the run has not converged. It is reported if it lasts until the deadline. */
interface Blocker {
  readonly checker: Checker
  readonly what: string
  readonly place?: EntryAddress
  /**
   * True if the servers have lost something, and a lost device may still count as an owner that has
   * it. A screen then keeps a lost edit, or no owner knows whether its list is whole.
   */
  readonly awaitsEviction?: boolean
}

const unreadable: Blocker = { checker: 'STUCK', what: 'the owners cannot be read' }
const pollEveryMs = 2000
/** A watcher whose notification was lost is up to a minute late. */
const restWithinMs = 150_000
/** Longer than a round of anti-entropy, which may still bring something back. */
const staysAtRestMs = 12_000

export async function checkFinalState(
  scene: Scene,
  values: ValueChecks,
  users: readonly User[]
): Promise<void> {
  const devices = [...new Set(users.map(({ device }) => device))]
  // The fault of a slow link lasts until the link has carried what was queued on it.
  const untilMs =
    Math.max(scene.nowMs, scene.cluster.network.lines.overloadedUntilMs) + restWithinMs
  let ownerValues: OwnerValues | undefined
  let blockers: readonly Blocker[] = []
  let wereUnreadableAtDeadline = false
  // The deadline moves if all that remains is to wait for the eviction of a lost device.
  const evictionWaitMs = (): number =>
    blockers.every(({ awaitsEviction }) => awaitsEviction) ? scene.cluster.evictAfterMs : 0
  let quiescentPolls = 0
  // A run that has just become quiescent gets its second poll even after the deadline.
  const hasTime = (): boolean => scene.nowMs < untilMs + evictionWaitMs() || quiescentPolls > 0
  while (quiescentPolls < 2 && hasTime()) {
    for (const user of users) actAsUser(scene, user)
    evictDepartedServers(scene)
    await scene.cluster.run(quiescentPolls === 0 ? pollEveryMs : staysAtRestMs)
    blockers = users.flatMap(user => (user.device.life === 'lost' ? [] : blockersOf(scene, user)))
    if (blockers.length === 0 || scene.nowMs >= untilMs) {
      ownerValues = await readOwners(scene, devices)
      wereUnreadableAtDeadline ||= ownerValues === undefined && scene.nowMs >= untilMs
      blockers = [...blockers, ...differences(scene, devices, ownerValues)]
    }
    quiescentPolls = blockers.length === 0 ? quiescentPolls + 1 : 0
  }
  for (const { checker, what, place } of blockers) scene.found(checker, what, place)
  if (ownerValues === undefined) return
  if (wereUnreadableAtDeadline) scene.excuse('lostSource')
  checkOwnerValues(scene, values, devices, ownerValues)
}

/** Compares the owners' entries with the model, once the model knows which edits may be missing. */
function checkOwnerValues(
  scene: Scene,
  values: ValueChecks,
  devices: readonly Device[],
  ownerValues: OwnerValues
): void {
  for (const device of devices) markRecoverable(scene, device)
  excuseLostSuccessors(scene, ownerValues)
  for (const list of lists)
    for (const place of scene.edits.placesIn(list))
      values.finalState(place, ownerValues.get(keyOf(place)))
}

/**
 * Marks the edits that the device could have recovered. It retains its own writes for half a grace
 * period, and sends one again when it sees that the owners have lost it.
 */
function markRecoverable(scene: Scene, device: Device): void {
  if (scene.hadFailingDisk(device.name)) return
  for (const edit of scene.edits.by(device.name)) {
    const isRecent = scene.nowMs - edit.calledAtMs < scene.profile.graceMs / 2
    const screens = device.tabs.flatMap(tab => tab.screensOf(edit))
    edit.isRecoverable =
      isRecent && !edit.wasWithdrawn && screens.some(({ isCurrent }) => isCurrent)
  }
}

/**
 * Tolerates one known loss. Ann's device drops its retained write when it sees that Ben's write has
 * replaced hers. If the server then loses both writes, only Ben's device can repair that. So Ann's
 * edit may be missing if Ben's device is lost too.
 */
function excuseLostSuccessors(scene: Scene, ownerValues: ReadonlyMap<string, Value>): void {
  for (const edit of scene.edits.all) {
    if (!edit.isRecoverable || ownerValues.get(keyOf(edit))?.marks.includes(edit.mark) === true)
      continue
    const hasLostSuccessor = scene.edits
      .at(edit)
      .some(
        successor =>
          scene.cluster.departed.has(successor.device) &&
          (successor.saw.has(edit) || scene.edits.replacersOf(edit).includes(successor)) &&
          scene.mayBeDestroyed(successor)
      )
    if (!hasLostSuccessor) continue
    edit.isRecoverable = false
    if (scene.mayBeDestroyed(edit)) scene.excuse('lostHeir')
  }
}

/**
 * A server whose disk was rolled back may have forgotten that the only other one has left. It waits
 * for that one until its operator evicts it.
 */
function evictDepartedServers({ cluster }: Scene): void {
  for (const host of cluster.running().map(({ peer }) => cluster.peer(peer))) {
    const evict = async (peer: Peer): Promise<void> => {
      const servers = peer
        .members()
        .filter(({ durable, status }) => durable && status !== 'left' && status !== 'evicted')
      const others = servers.filter(({ self }) => !self).map(({ peerId }) => peerId as PeerId)
      const isServer = others.length < servers.length
      const isLastServer = isServer && others.every(other => cluster.departed.has(other))
      if (!isLastServer) return
      await Promise.allSettled(others.map(other => peer.evict(other, { force: true })))
    }
    cluster.time.watch(host.call(evict))
  }
}

/** Does what only a user can do: starts the app, opens its screens, and resolves refused writes. */
function actAsUser(scene: Scene, user: User): void {
  const { device, tab, status } = user
  const page = tab.usablePage
  if (page === undefined) return device.start()
  for (const screen of tab.screens) tab.show(screen)
  const hasFailed =
    user.hasFailedToRepeat ||
    scene.edits.by(device.name).some(({ outcome }) => outcome !== 'accepted')
  if (status.hasRefused) status.decide(page)
  // After a call that has failed, the state stays "refused" until the next write.
  else if (status.state === 'refused' && hasFailed) user.create(page, 'notes')
}

function blockersOf(scene: Scene, { device, tab, status }: User): readonly Blocker[] {
  const open = device.unconfirmed().filter(({ outcome }) => outcome === 'under way')
  // An entry that expires while the owners are read would look like a difference.
  const isExpiring = scene.edits.all.some(
    ({ expiresAtMs }) => expiresAtMs < Infinity && expiresAtMs > scene.nowMs - pollEveryMs
  )
  const reasons: string[] = []
  if (isExpiring) reasons.push('an offer has yet to expire')
  if (open.length > 0) reasons.push(`the calls of ${namesOf(open)} never end`)
  if (status.state !== 'on the server') {
    const unconfirmed = namesOf(device.unconfirmed())
    reasons.push(`${tab.name} still says "${status.state}", with ${unconfirmed} unconfirmed`)
  }
  for (const { name, isCurrent } of tab.screens)
    if (!isCurrent) reasons.push(`${name} is not whole and current`)
  return reasons.map(what => ({ checker: 'STUCK', what }))
}

async function readOwners(
  { cluster }: Scene,
  devices: readonly Device[]
): Promise<OwnerValues | undefined> {
  const server = cluster
    .running()
    .find(({ peer }) => !cluster.departed.has(peer) && !devices.some(({ name }) => name === peer))
  if (server === undefined) return undefined
  try {
    const read = await cluster.ask(server.peer, peer =>
      Promise.all(lists.map(list => openList(peer, list, 2).entries()))
    )
    if (read.some(({ from }) => from !== 'owners')) return undefined
    return new Map(
      lists.flatMap(
        (list, index) =>
          read[index]?.entries.map(({ id, value }) => [keyOf({ list, id }), value] as const) ?? []
      )
    )
  } catch (error) {
    if (!isStoreError(error)) throw error
    return undefined
  }
}

/** Returns a blocker for each current screen (a live query) that differs from the owners. */
function differences(
  scene: Scene,
  devices: readonly Device[],
  ownerValues: OwnerValues | undefined
): readonly Blocker[] {
  const hasLostOwner = devices.some(
    ({ life, profile }) => life === 'lost' && profile.role === 'member'
  )
  if (ownerValues === undefined) {
    const hasLostDisk = scene.faults.events.some(({ kind }) => kind === 'disk-loss')
    return [{ ...unreadable, awaitsEviction: hasLostOwner && hasLostDisk }]
  }
  const found: Blocker[] = []
  for (const place of lists.flatMap(list => scene.edits.placesIn(list))) {
    for (const tab of devices.flatMap(({ tabs }) => tabs)) {
      const wanted = asText(ownerValues.get(keyOf(place)), tab.page?.version)
      for (const screen of tab.screensOf(place)) {
        const shown = asText(screen.valueAt(place), tab.page?.version)
        if (!screen.isCurrent || shown === wanted) continue
        const deletes = scene.edits.at(place).filter(({ kind }) => kind === 'delete')
        const shownEdits = screen.valueAt(place) === undefined ? deletes : screen.editsAt(place)
        const awaitsEviction = hasLostOwner && shownEdits.some(edit => scene.mayBeDestroyed(edit))
        found.push({
          checker: 'OUTDATED',
          what: `${screen.name} shows ${shown}, and the owners have ${wanted}`,
          place,
          awaitsEviction
        })
      }
    }
  }
  return found
}

/** The value as this version of the app sees it. Only the second version has the field `stock`. */
function asText(value: Value | undefined, version: AppVersion | undefined): string {
  return value === undefined
    ? 'nothing'
    : sortedJson(version === 2 ? value : { ...value, stock: undefined })
}
