/** What a story of a family consists of. `draw.ts` makes stories, and `play.ts` plays them. */
import type { Role } from '../../../src/groups/api/people.ts'

/** A person's name and a noun, such as "Ada's phone". */
export type DeviceName = `${string}'s ${string}`

/**
 * The app that a tab runs. `'released'` is the last release. The other two are the build under
 * test. `'following'` still passes `followLinks: true`, as an app for the last release does.
 */
export type App = 'released' | 'plain' | 'following'

/**
 * An old version of the app's own code. The newest version has the collections "entries", "recipes"
 * and the encrypted "secrets", whose key it has rotated.
 */
export type OldVersion = 'only entries' | 'old key'

export interface Edit {
  readonly kind: 'add' | 'photo' | 'delete'
  /** The first word chooses the collection: "recipe", "secret", or any other for "entries". */
  readonly id: string
}

/** The tab in which a step happens. It is a further tab if the device has one open. */
export interface InTab {
  readonly device: DeviceName
  readonly app: App
  readonly oldVersion?: OldVersion | undefined
}

export type LinkChange =
  | { readonly call: 'replaceLink' | 'moveToRelays' }
  | { readonly call: 'remove' | 'handOver'; readonly person: string }
  | { readonly call: 'setRole'; readonly person: string; readonly role: Role }
  /** At most a group's first invitation changes the link. */
  | { readonly call: 'invite'; readonly person: string; readonly role: Role; readonly days: number }
  /** An owner locks out her own devices, or confirms the request of `askForLockout`. */
  | {
      readonly call: 'lockOut' | 'confirmLockout'
      readonly person: string
      readonly lost: readonly DeviceName[]
    }

/** The last release writes a roster of format 2 only from the first of these calls on. */
export const needsFormatTwo = ({ call }: LinkChange): boolean =>
  ['setRole', 'invite', 'lockOut', 'confirmLockout'].includes(call)

/** The fields of each kind of step. */
export interface Steps {
  /** An app with the option `relays` changes its relay by that option, and never by `moveToRelays`. */
  found: InTab & { readonly hasOptionRelays: boolean }
  /** A quick look has a slow network, and ends as soon as the page says "Up to date". */
  join: InTab & { readonly isQuickLook: boolean }
  /** The user types until the page has synced, and makes the edits. */
  visit: InTab & { readonly edits: readonly Edit[]; readonly staysOpen: boolean }
  offlineVisit: InTab & { readonly edits: readonly Edit[] }
  /** The user types, and the tab closes after this time, whatever the page is doing. */
  brokenOffVisit: InTab & { readonly afterMs: number }
  /** A page of the last release comes from the cache of a browser that has run the newer app. */
  cachedPage: Pick<InTab, 'device'> & { readonly staysOpen: boolean }
  closeTabs: Pick<InTab, 'device'>
  subscribe: InTab
  /** Users type in all open tabs meanwhile. A hasty owner closes her tab when the call resolves. */
  changeLink: InTab & LinkChange & { readonly isHasty: boolean }
  leave: InTab
  /** The user makes a device link, to keep it against a lost phone. */
  saveDeviceLink: InTab
  linkDevice: InTab & { readonly newDevice: InTab }
  /** The page syncs, and tells the relay which files are needed. */
  sweep: InTab
  /** The user adds a photo, and deletes its entry once the relay has it. */
  addAndDeletePhoto: InTab
  /** No other device is online, so the relay alone must have the photos that it has taken. */
  lookAtPhotos: InTab
  /** The device caches large photos, other data takes all remaining space, and the user edits. */
  fillDevice: InTab & { readonly edits: readonly Edit[] }
  emptyRelay: object
  /** The relay loses its mailboxes and keeps its files. Two newcomers then meet only each other. */
  meetAtEmptiedMailbox: { readonly newcomers: readonly InTab[] }
  /** From now on, the option `relays` names a new relay beside the old one. */
  addRelayToOption: object
  /** The group's relay breaks off each download, until a device has said that it is still needed. */
  failDownloads: object
  /** `checker` asks first whether the old relay may go. */
  switchOffOldRelays: { readonly checker?: InTab }
  monthsPass: { readonly days: number }
  /** An owner looks at the members, their roles, and the open invitations. */
  lookAtPeople: InTab
  /** An owner's visit changes the link, because an owner has stepped down or `guest` was invited as one. */
  renewLink: InTab & { readonly guest?: string }
  takeInvitation: InTab
  withdraw: InTab & { readonly person: string }
  /** A stranger opens the link of this person's invitation, which is over. */
  tryInvitation: { readonly person: string }
  /** Somebody who is no owner calls `lockOut`, and tells an owner her code. */
  askForLockout: InTab
  /** The user lists her unsent edits. `owner` accepts them, and without one she discards them. */
  settleEdits: InTab & { readonly owner?: InTab }
}

export type Step<Kind extends keyof Steps = keyof Steps> = {
  [Each in Kind]: { readonly kind: Each } & Steps[Each]
}[Kind]

export interface Story {
  readonly steps: readonly Step[]
  /** The devices that have the group in the end, with the app of their last visit. */
  readonly lastVisits: readonly InTab[]
  /** False if the story has no roles, invitations or lockouts. */
  readonly mayUseRoles: boolean
}

export const personOf = (device: DeviceName): string => device.slice(0, device.indexOf("'"))

/** One line for a report. */
export function describeStep({ kind, ...fields }: Step): string {
  return `${kind} ${JSON.stringify(fields).replaceAll('"', '').replaceAll(',', ', ').slice(1, -1)}`
}
