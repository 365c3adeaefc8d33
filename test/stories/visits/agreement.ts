/**
 * The liveness check of a meeting. Members who stay online together without faults soon store the
 * same versions, show them on all screens, and say that there is nothing left to exchange.
 *
 * `awaitAgreement` polls until nothing blocks that agreement, and reports what still blocks it at
 * the deadline. A *friend* is a member of the simulated group, and a *screen* is one of her live
 * queries. The *always-on copy* is an optional durable member.
 */
import type { Peer } from '../../../src/store/api/peer.ts'
import { sortedJson } from '../../../src/store/crdt/dot-store.ts'
import type { Page } from '../devices/app-tab.ts'
import { lists, type Value } from '../devices/app.ts'
import type { Device } from '../devices/device.ts'
import { keyOf, namesOf, type EntryAddress } from '../devices/edits.ts'
import type { Checker } from '../devices/scene.ts'
import type { Friend } from './friend.ts'
import { pendingMailboxWork } from './mailbox-checks.ts'
import type { VisitScene } from './visit-scene.ts'

/** The entries of all lists, by their keys. */
export type Entries = ReadonlyMap<string, Value>

/** A reason why the members do not agree yet. It is reported if it lasts until the deadline. */
type Blocker = readonly [checker: Checker, what: string, place?: EntryAddress]

const pollEveryMs = 500
const readWithinMs = 30_000
/** A lost message is made up for by anti-entropy, or by a watch's renewal. */
const agreeWithinMs = 150_000

/** `friends` are all who are online. Returns the entries that they agree on. */
export async function awaitAgreement(
  scene: VisitScene,
  friends: readonly Friend[]
): Promise<Entries | undefined> {
  const untilMs = scene.nowMs + agreeWithinMs
  scene.relays.heal()
  let blockers: readonly Blocker[] = []
  while (scene.nowMs < untilMs) {
    await scene.cluster.run(pollEveryMs)
    blockers = [
      ...differingDisks(scene),
      ...friends.flatMap(friend => pendingWorkOf(scene, friend))
    ]
    if (blockers.length > 0) continue
    const reader = friends.find(({ name }) => !scene.misjudgesExpiry(name, 'offers')) ?? friends[0]
    const entries = await readAll(scene, reader?.pages[0])
    blockers =
      entries === undefined
        ? [['STUCK', `${reader?.name} cannot read her lists`]]
        : friends.flatMap(friend => outdatedScreens(scene, friend, entries))
    if (blockers.length > 0) continue
    scene.count('checked: agreement')
    return entries
  }
  for (const blocker of blockers) scene.found(...blocker)
  return undefined
}

function differingDisks({ cluster, disks }: VisitScene): readonly Blocker[] {
  const online = cluster.running().map(({ peer }) => peer)
  const keys = new Set(online.flatMap(peer => [...disks.of(peer).current.keys()]))
  const differs = (key: string): boolean =>
    new Set(online.map(peer => disks.of(peer).current.get(key)?.join() ?? '')).size > 1
  return [...keys].filter(differs).map(key => ['OUTDATED', `${online.join()} differ in ${key}`])
}

/**
 * What a friend's pages still wait for, or say wrongly, now that she has been online with the
 * others for a while.
 */
function pendingWorkOf(scene: VisitScene, friend: Friend): readonly Blocker[] {
  const { name, device, openEdits, pages, sharingChecks } = friend
  const others = scene.cluster.running().filter(({ peer }) => peer !== name)
  const othersText = others
    .map(({ peer }) => peer)
    .toSorted()
    .join()
  const isCopyOnline = others.some(({ parts }) => parts.profile.durable === true)
  const found = [...pendingMailboxWork(scene, friend)]
  if (pages.length < device.tabs.length) found.push('has a page that does not open')
  if (openEdits.length > 0) found.push(`never ends the calls of ${namesOf(openEdits)}`)
  // `sent()` waits for the always-on copy. A group without one needs a member or a mailbox.
  const canSend = scene.profile.hasAlwaysOnCopy
    ? isCopyOnline
    : others.length > 0 || pages.some(({ peer }) => peer.group().snapshot().isInMailbox === true)
  if (sharingChecks.isAwaitingSent && canSend) found.push('never ends a call of sent()')
  if (isCopyOnline && keepsStaleLead(scene, device)) found.push('still takes her clock for ahead')
  for (const { peer } of pages) {
    const { online, isShared, isReceiving } = peer.group().snapshot()
    const state = peer.sync().snapshot()
    if (online.toSorted().join() !== othersText) found.push(`has [${online.join()}] online`)
    if (isReceiving) found.push('still says isReceiving')
    if (others.length > 0 && !isShared) found.push('never says isShared')
    if (mustHaveSynced(scene) && !saysSynced(peer, device))
      found.push('never says that she has just synced')
    if (isCopyOnline && state !== 'on the server') found.push(`still says "${state}"`)
  }
  return found.map(what => ['STUCK', `${name}, who is with [${othersText}], ${what}`])
}

/**
 * True if a device still subtracts a clock lead that has ended (`hasStaleLead` in
 * `visit-scene.ts`), although it had the chance to correct that. The always-on copy tells its time
 * only once for each connection, so a device that may have missed that message is excused.
 */
function keepsStaleLead(scene: VisitScene, { name, host, linkChangedAtMs }: Device): boolean {
  const hadOutage = linkChangedAtMs >= (host.startedAtMs ?? 0)
  const mayHaveMissedTime = hadOutage || scene.cluster.network.quality.lossPerMille > 0
  return scene.hasStaleLead(name) && !mayHaveMissedTime && !scene.hadFailingDisk(name)
}

/**
 * True if a founder is online with somebody else. Ben and Cy, two newcomers who meet only each
 * other, may both still lack a part of their first download.
 */
function mustHaveSynced({ cluster, founders }: VisitScene): boolean {
  const online = cluster.running()
  return online.length > 1 && online.some(({ peer }) => founders.has(peer))
}

function saysSynced(peer: Peer, { host }: Device): boolean {
  const { firstSync, syncedAt = 0 } = peer.group().snapshot()
  return firstSync === 'complete' && Math.abs(host.clock.wallMs() - syncedAt) < agreeWithinMs
}

async function readAll(
  { cluster }: VisitScene,
  page: Page | undefined
): Promise<Entries | undefined> {
  if (page === undefined) return undefined
  const entries = new Map<string, Value>()
  let isRead = false
  const read = async (): Promise<void> => {
    for (const list of lists)
      for (const { id, value } of (await page.lists[list].entries({ limit: 1000 })).entries)
        entries.set(keyOf({ list, id }), value)
    isRead = true
  }
  cluster.time.watch(read())
  return (await cluster.runUntil(() => isRead, readWithinMs)) ? entries : undefined
}

function outdatedScreens(scene: VisitScene, friend: Friend, entries: Entries): readonly Blocker[] {
  const found: Blocker[] = []
  for (const screen of friend.device.tabs.flatMap(({ screens }) => screens)) {
    const { list } = screen.subject
    if (!screen.isOpen || scene.misjudgesExpiry(friend.name, list)) continue
    if (!screen.isCurrent && mustHaveSynced(scene))
      found.push(['STUCK', `${screen.name} is not whole and current`])
    for (const place of scene.edits.placesIn(list).filter(each => screen.covers(each))) {
      const shown = sortedJson(screen.valueAt(place) ?? 'nothing')
      const read = sortedJson(entries.get(keyOf(place)) ?? 'nothing')
      if (shown !== read)
        found.push(['OUTDATED', `${screen.name} shows ${shown}, and a read gives ${read}`, place])
    }
  }
  return found
}
