/**
 * Fault injection for short visits. A *visit* is a short session in which some members of a fully
 * replicated group, the *friends*, have the app open (`visit-run.ts`).
 *
 * A fault is planned just before its visit, and may outlast it. Most faults work by changing that
 * `Visit`: who comes, how long they stay, and its hooks such as `onClosed`. A *profile* is a
 * browser's disk, and the *copy* is the group's optional always-on member.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import { deviceActions } from '../devices/device-faults.ts'
import { oneOf } from '../devices/habits.ts'
import { tabActions } from '../devices/tab-faults.ts'
import {
  isOfDevices,
  isOfRelays,
  isOfTabs,
  isOfVisits,
  type DeviceFaultKind,
  type StoryFaultKind,
  type TabFaultKind,
  type VisitFaultKind
} from '../fault-kinds.ts'
import { archivedAt } from './first-download.ts'
import { forget } from './sign-out.ts'
import type { Friend } from './friend.ts'
import type { Group } from './group.ts'
import { dayMs } from './visit-profile.ts'
import { hitRelay } from './relay-faults.ts'
import type { VisitScene } from './visit-scene.ts'
import type { Visit } from './visit.ts'

/** What a fault sees, just before its visit begins. */
interface Stage {
  readonly scene: VisitScene
  readonly group: Group
  readonly visit: Visit
  readonly random: Prng
}

/** Returns a description, or `undefined` if the fault is not possible now. */
type VisitAction = (stage: Stage, friend: Friend) => string | undefined

const friendsMax = 6
/** A follower steals the lock of a hanging leader within this time. */
const takeoverMs = 9000

/**
 * Prepares a fault for the coming visit. If the fault takes place, `happened` gets its description.
 * For a fault of a page, that is known only once the pages are open.
 */
export function planFault(
  stage: Stage,
  kind: StoryFaultKind,
  happened: (what: string) => void
): void {
  const { visit, random } = stage
  const report = (what: string | undefined): void => {
    if (what !== undefined) happened(what)
  }
  if (isOfVisits(kind)) report(actions[kind](stage, oneOf(random, visit.friends)))
  else if (isOfRelays(kind)) report(hitRelay(stage, kind))
  else if (isOfDevices(kind) || isOfTabs(kind)) visit.onOpen = () => report(hitPage(stage, kind))
}

/** A fault of the runs with devices and tabs. */
function hitPage(
  { scene, visit, random }: Stage,
  kind: DeviceFaultKind | TabFaultKind
): string | undefined {
  const devices = visit.friends.map(({ device }) => device)
  const longestMs = scene.profile.longestFaultMs
  const all = {
    ...deviceActions({ scene, devices, rest: () => undefined }),
    ...tabActions(devices)
  }
  const what = all[kind]({
    cluster: scene.cluster,
    random,
    profile: { longestMs, pauseMsMax: 0, membersMin: 0, membersMax: 0, longAbsenceMs: 0 },
    victim: () => undefined,
    isOver: () => visit.isFaultOver
  })
  if (what !== undefined)
    visit.staysMs += random.below(longestMs) + (kind === 'tab-hangs' ? takeoverMs : 0)
  return what
}

const cutShort: VisitAction = ({ scene, visit, random }) => {
  const afterMs = random.below(2 ** (7 + random.below(5)))
  const atMs = scene.nowMs + afterMs
  visit.isCutShort = () => scene.nowMs >= atMs
  return `after ${afterMs} ms`
}

const stayAway: VisitAction = (stage, friend) => {
  if (stage.group.availableAt(stage.visit.number + 1).length < 2) return undefined
  friend.returnsAtVisit = drawLateVisit(stage)
  return `${friend.name} until visit ${friend.returnsAtVisit}`
}

/** Some newcomers meet nobody, and half of the others go in the middle of their first download. */
function addNewcomer({ scene, group, visit, random }: Stage): Friend {
  const friend = group.invite()
  visit.friends = random.below(4) === 0 ? [friend] : [friend, ...visit.friends]
  if (random.below(2) === 0) visit.isCutShort = () => archivedAt(scene, friend.name) > 0
  return friend
}

const visitOnce: VisitAction = stage => {
  const visitor = addNewcomer(stage)
  stage.visit.onClosed = () => void visitor.leave()
  return visitor.name
}

const setWrongDate: VisitAction = ({ visit, random }, { name, device }) => {
  const days = oneOf(random, [-400, -30, -1, 1, 30, 30, 400])
  device.host.clock.wallSkewMs = days * dayMs
  visit.staysMs = oneOf(random, [0, 15_000])
  visit.onClosed = () => void (device.host.clock.wallSkewMs = 0)
  return `${name} by ${days} days`
}

/** The first such fault saves a backup, and the next one puts it back. */
const restoreProfile: VisitAction = (stage, visitor) => {
  const friend = stage.group.friends.find(({ backup }) => backup !== undefined)
  if (friend === undefined) {
    visitor.backup = stage.scene.disks.imageOf(visitor.name)
    return `${visitor.name} saves a backup`
  }
  friend.replaceProfile(friend.backup)
  friend.backup = undefined
  return `${friend.name} puts it back${mayStayAlone(stage, friend)}`
}

const switchMachine: VisitAction = (stage, visitor) => {
  const friend = stage.group.friends.find(({ name }) => stage.scene.disks.twins.has(name))
  const user = friend ?? visitor
  user.switchMachine()
  return friend === undefined
    ? `${visitor.name} copies it to a second machine`
    : `${friend.name} takes her other machine${mayStayAlone(stage, friend)}`
}

/**
 * Sometimes keeps everybody else away for many visits. Ada has put back an old profile. It does the
 * most harm if she writes with it for a long time before she meets Ben, and learns what she has
 * missed. Returns the end of the fault's description.
 */
function mayStayAlone(stage: Stage, friend: Friend): string {
  const { scene, group, visit, random } = stage
  const staysAlone = scene.profile.earlyFaults.has(visit.number) || random.below(4) === 0
  if (!staysAlone || group.copyReturnsAtVisit > visit.number) return ''
  const untilVisit = drawLateVisit(stage)
  for (const other of group.friends) other.returnsAtVisit = other === friend ? 0 : untilVisit
  group.copyReturnsAtVisit = untilVisit
  visit.friends = [friend]
  return `, and is alone until visit ${untilVisit}`
}

const clearProfile: VisitAction = ({ group, visit }, friend) => {
  if (!group.mayLeave(friend)) return undefined
  visit.onClosed = () => void friend.leave()
  return friend.name
}

const fillDisk: VisitAction = ({ scene, visit, random }, { name, device }) => {
  const { storage } = device.host
  const afterMs = random.below(2 ** random.below(13))
  const fill = (): void => void (storage.isFull = !visit.isFaultOver)
  scene.fullDisks.add(name)
  visit.staysMs = 2000
  scene.cluster.time.after(afterMs, fill)
  visit.onClosed = () => {
    storage.isFull = false
    scene.fullDisks.delete(name)
  }
  return `${name} after ${afterMs} ms`
}

const callForget: VisitAction = ({ scene, group, visit, random }, friend) => {
  if (!group.mayLeave(friend)) return undefined
  const timeoutMs = random.below(3) === 0 ? undefined : 20 + random.below(3000)
  const cutAfterMessages = random.below(2) === 0 ? undefined : random.below(60)
  const interruption = { timeoutMs, cutAfterMessages, diskSlowness: oneOf(random, [1, 30, 100]) }
  visit.friends = [...new Set([...visit.friends, oneOf(random, group.availableAt(visit.number))])]
  visit.beforeClosing = () => forget(scene, friend, interruption)
  return `${friend.name} with ${JSON.stringify(interruption)}`
}

const stopAlwaysOnCopy: VisitAction = ({ group, visit, random }) => {
  if (group.alwaysOnCopy?.isRunning !== true) return undefined
  group.copyReturnsAtVisit = visit.number + 1 + random.below(8)
  return `until visit ${group.copyReturnsAtVisit}`
}

/** A visit that is about half of the run away. */
function drawLateVisit({ scene, visit, random }: Stage): number {
  return visit.number + Math.ceil(scene.profile.visits * (0.4 + 0.3 * random.fraction()))
}

const actions: Readonly<Record<VisitFaultKind, VisitAction>> = {
  'cut-short': cutShort,
  'months-away': stayAway,
  newcomer: stage =>
    stage.group.friends.length < friendsMax ? addNewcomer(stage).name : undefined,
  'one-time-visitor': visitOnce,
  'wrong-date': setWrongDate,
  'profile-restored': restoreProfile,
  'profile-copied': switchMachine,
  'profile-cleared': clearProfile,
  'profile-full': fillDisk,
  forget: callForget,
  'copy-down': stopAlwaysOnCopy
}
