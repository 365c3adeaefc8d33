/**
 * Draws the story of a seed. The family in it does only what the manual allows, so each problem of
 * a story is a fault of the product. Drawing needs no browser.
 */
import { roleTurns, windUpInvitations } from './draw-roles.ts'
import {
  daysBeyondGrace,
  daysMax,
  devicesMax,
  Family,
  isOut,
  isUpdated,
  newestTabOf,
  nonOwner,
  tabOf,
  turnOf,
  type Device,
  type Turn
} from './family.ts'
import { personOf, type DeviceName, type Story } from './story.ts'

/** A story takes no further turn once it has this many steps. The turns with roles are longer. */
const stepCount = { withRoles: 24, without: 16 }

const anyDevice = (family: Family): Device | undefined => family.pick(family.withGroup())

function welcomeNewcomer(family: Family): void {
  const [name] = family.unusedNames()
  if (name === undefined) return
  const app = family.chance(0.3) ? 'released' : family.newApp()
  family.join(family.addDevice(`${name}'s phone`, app))
}

/** True if the group has one relay, and the story has time for a released photo to be deleted. */
const canOutlastGrace = ({ hasOldRelay, days }: Family): boolean =>
  !hasOldRelay && days + daysBeyondGrace <= daysMax

/** Only an old version visits for a month. The author stays away, since she would upload again. */
function leaveToOldVersion(family: Family, reader: Device): void {
  const author = family.member(each => each !== reader)
  if (author === undefined || !canOutlastGrace(family)) return
  family.fillMailbox()
  family.close(...family.devices)
  family.addNewerPhoto(author)
  if (family.chance(0.5) && isUpdated(author))
    family.steps.push({ kind: 'addAndDeletePhoto', ...tabOf(author) })
  // On a device with the newest version, the old page comes from the browser's cache.
  if (reader.oldVersion === undefined) family.steps.push({ kind: 'sweep', ...tabOf(reader) })
  const oldPage = { ...tabOf(reader), oldVersion: reader.oldVersion ?? family.oldVersion() }
  family.steps.push({ kind: 'sweep', ...oldPage })
  family.pass(daysBeyondGrace)
  family.steps.push({ kind: 'sweep', ...oldPage }, { kind: 'lookAtPhotos', ...newestTabOf(reader) })
}

/** Only two newcomers visit for a month, and then the owner fills the mailbox again. */
function leaveToNewcomers(family: Family, author: Device): void {
  const [owners, [one, other]] = [family.member(family.isOwners), family.unusedNames()]
  if (owners === undefined || !isUpdated(owners)) return
  if (one === undefined || other === undefined || !canOutlastGrace(family)) return
  windUpInvitations(family)
  family.fillMailbox()
  family.close(...family.devices)
  family.addNewerPhoto(author)
  family.visit(owners)
  const first = tabOf(family.addDevice(`${one}'s phone`, family.newApp()))
  const second = tabOf(family.addDevice(`${other}'s phone`, family.newApp()))
  family.steps.push({ kind: 'meetAtEmptiedMailbox', newcomers: [first, second] })
  family.pass(daysBeyondGrace)
  family.steps.push({ kind: 'sweep', ...first }, { kind: 'lookAtPhotos', ...newestTabOf(owners) })
}

function changeRelay(family: Family): void {
  if (family.hasOldRelay) return
  const author = nonOwner(family)
  if (author !== undefined) family.addNewerPhoto(author)
  // A removed author cannot upload her photo again, so another member must carry it.
  if (author !== undefined && family.chance(0.3)) family.remove(author)
  if (family.chance(0.6)) family.steps.push({ kind: 'failDownloads' })
  family.hasOldRelay = true
  if (family.hasOptionRelays) {
    family.close(...family.devices)
    family.steps.push({ kind: 'addRelayToOption' })
    return
  }
  family.changeLink({ call: 'moveToRelays' })
  for (const device of family.devices) device.isAtOldRelay = true
}

function switchOffOldRelays(family: Family): void {
  const checker = family.member(isUpdated)
  if (!family.hasOldRelay || (family.hasOptionRelays && checker === undefined)) return
  windUpInvitations(family)
  family.fillMailbox()
  // After `moveToRelays`, the manual says to keep the old relay running until all have visited.
  for (const device of family.withGroup()) if (device.isAtOldRelay) family.visit(device)
  if (family.hasOptionRelays) family.close(...family.devices)
  family.steps.push({ kind: 'switchOffOldRelays', ...(checker && { checker: tabOf(checker) }) })
  family.hasOldRelay = false
  if (checker !== undefined) family.steps.push({ kind: 'lookAtPhotos', ...newestTabOf(checker) })
}

function handOver(family: Family, heir: Device): void {
  const [by, person] = [family.ownersDevice(), personOf(heir.name)]
  // In format 2, the next visit of an owner replaces the link that the former owner has made.
  if (family.isFormatTwo || isUpdated(by))
    family.close(...family.devices.filter(family.isOwners), ...family.devicesOf(person))
  family.changeLink({ call: 'handOver', person }, by)
  family.dropOwner(personOf(by.name))
  family.owners.add(person)
  if (!family.isFormatTwo) return
  family.fillMailbox()
  family.steps.push({ kind: 'renewLink', ...tabOf(heir) })
}

const turns: Readonly<Record<string, Turn>> = {
  newcomer: { weight: 2, add: welcomeNewcomer },
  visit: turnOf(5, anyDevice, (family, device) => family.visit(device, family.chance(0.5))),
  offlineVisit: turnOf(3, anyDevice, (family, device) => {
    family.close(device)
    family.steps.push({ kind: 'offlineVisit', ...tabOf(device), edits: family.edits(device) })
  }),
  brokenOffVisit: turnOf(3, anyDevice, (family, device) => {
    family.steps.push({ kind: 'brokenOffVisit', ...tabOf(device), afterMs: family.between(0, 900) })
  }),
  secondTab: turnOf(
    2,
    family => family.member(({ isOpen }) => isOpen),
    (family, device) => family.visit(device, true)
  ),
  update: turnOf(
    2,
    family => family.member(each => !isUpdated(each)),
    (family, device) => {
      device.app = family.newApp()
      family.visit(device, family.chance(0.5))
    }
  ),
  cachedPage: turnOf(
    1,
    family => family.member(isUpdated),
    (family, device) => {
      const staysOpen = family.chance(0.5)
      family.steps.push({ kind: 'cachedPage', device: device.name, staysOpen })
      device.isOpen ||= staysOpen
    }
  ),
  subscribe: turnOf(
    2,
    family => family.member(),
    (family, device) => family.steps.push({ kind: 'subscribe', ...tabOf(device) })
  ),
  remove: turnOf(3, nonOwner, (family, device) => family.remove(device)),
  replaceLink: { weight: 2, add: family => family.changeLink({ call: 'replaceLink' }) },
  handOver: turnOf(1, nonOwner, handOver),
  changeRelay: { weight: 3, add: changeRelay },
  switchOffOldRelays: { weight: 12, add: switchOffOldRelays },
  leave: turnOf(
    3,
    family =>
      family.member(each => !family.isOwners(each) && isUpdated(each) && family.isOnlyDevice(each)),
    (family, device) => {
      family.fillMailbox()
      family.close(device)
      family.steps.push({ kind: 'leave', ...tabOf(device) })
      device.standing = 'left'
    }
  ),
  comeBack: turnOf(
    8,
    family =>
      family.pick(
        family.devices.filter(each => isOut(each) && isUpdated(each) && family.isOnlyDevice(each))
      ),
    (family, device) => {
      device.hasSetAside ||= device.standing === 'removed'
      family.join(device)
    }
  ),
  saveDeviceLink: turnOf(
    3,
    family => family.member(isUpdated),
    (family, device) => family.steps.push({ kind: 'saveDeviceLink', ...tabOf(device) })
  ),
  linkDevice: turnOf(
    2,
    family => (family.devices.length < devicesMax ? family.member(isUpdated) : undefined),
    (family, device) => {
      family.fillMailbox()
      const name: DeviceName = `${personOf(device.name)}'s tablet ${family.devices.length}`
      const newDevice = tabOf(family.addDevice(name, family.newApp()))
      family.steps.push({ kind: 'linkDevice', ...tabOf(device), newDevice })
    }
  ),
  emptyRelay: turnOf(
    1,
    family => family.member(family.isOwners),
    (family, owners) => {
      // An emptied relay forgets a newcomer whom the owner has not seen, and hides a removal until
      // a device puts the rosters back. So the owner visits before and after.
      windUpInvitations(family)
      family.fillMailbox()
      family.close(...family.devices)
      family.visit(owners)
      family.steps.push({ kind: 'emptyRelay' })
      family.visit(owners)
    }
  ),
  monthsPass: {
    weight: 2,
    add: family => {
      const days = family.between(daysBeyondGrace, 100)
      if (family.days + days <= daysMax) family.pass(days)
    }
  },
  oldVersion: turnOf(4, family => family.member(isUpdated), leaveToOldVersion),
  twoNewcomers: turnOf(2, nonOwner, leaveToNewcomers),
  fillDevice: turnOf(
    3,
    family => family.member(isUpdated),
    (family, device) => {
      if (family.steps.some(({ kind }) => kind === 'fillDevice')) return
      family.fillMailbox()
      family.close(device)
      const edits = [family.newEdit('add', 'entry'), family.newEdit('photo', 'entry')]
      family.steps.push({ kind: 'fillDevice', ...tabOf(device), edits })
    }
  )
}

/**
 * Two of eight seeds, one for each kind of relay, use no roles, invitations or lockouts. Their groups
 * keep a roster of format 1.
 */
export function drawStory(seed: number): Story {
  const mayUseRoles = seed % 8 >= 2
  const family = new Family(seed)
  const founders = family.addDevice(
    "Ada's phone",
    family.chance(0.2) ? 'released' : family.newApp()
  )
  family.steps.push({ kind: 'found', ...tabOf(founders), hasOptionRelays: family.hasOptionRelays })
  family.isFormatTwo = isUpdated(founders)
  welcomeNewcomer(family)
  welcomeNewcomer(family)
  // Each story favours other turns, so that a rare sequence of a few kinds comes up sooner.
  const lots = Object.values({ ...turns, ...(mayUseRoles && roleTurns) }).flatMap(turn =>
    Array.from({ length: turn.weight * (family.chance(0.25) ? 4 : 1) }, () => turn)
  )
  while (family.steps.length < stepCount[mayUseRoles ? 'withRoles' : 'without'])
    family.pick(lots)?.add(family)
  switchOffOldRelays(family)
  family.fillMailbox()
  return { steps: family.steps, lastVisits: family.withGroup().map(newestTabOf), mayUseRoles }
}
