/** The kinds of faults that the stories add to those of a ring. */
import {
  damagingKinds,
  ringFaultKinds,
  type FaultKind
} from '../../src/simulation/faults/fault-kinds.ts'

/**
 * Byzantine faults, of a member that lies. They happen only where they are asked for, in a run with
 * its own checks (`lies/lying-run.ts`).
 */
export const lieKinds = [
  'forged-context',
  'equivocation',
  'withheld-value',
  'false-sums',
  'hint-flood',
  'sibling-flood',
  'key-flood',
  'replayed-gossip',
  'forged-member',
  'forged-time'
] as const

/** Faults of users' devices. They happen only in runs with devices (`devices/device-run.ts`). */
export const deviceFaultKinds = [
  'reload',
  'reload-mid-call',
  'app-closed',
  'offline',
  'silent-link',
  'lost-answers',
  'device-away',
  'night',
  'ticket-shrinks',
  'login-expires',
  'login-fails',
  'device-restored',
  'device-lost',
  'app-upgrade'
] as const

/** Faults of one tab of a device. They happen only in runs with tabs. */
export const tabFaultKinds = ['tab-closed', 'tab-frozen', 'tab-hangs'] as const

/** What only happens in runs of short visits (`visits/visit-run.ts`). */
export const visitFaultKinds = [
  'cut-short',
  'months-away',
  'newcomer',
  'one-time-visitor',
  'wrong-date',
  'profile-restored',
  'profile-copied',
  'profile-cleared',
  'profile-full',
  'forget',
  'copy-down'
] as const

/** What only happens in those of them that have mailboxes (`visits/relay-faults.ts`). */
export const relayFaultKinds = [
  'relay-away',
  'relay-crash',
  'relay-rollback',
  'relay-replaced',
  'segment-lost',
  'mailbox-full'
] as const

/** All faults of those runs: the faults of a relay, and those of the links to it. */
export const mailboxFaultKinds = [
  ...relayFaultKinds,
  'no-socket',
  'tunnel',
  'slow-viewer',
  'long-segment'
] as const

export type RelayFaultKind = (typeof mailboxFaultKinds)[number]

export type VisitFaultKind = (typeof visitFaultKinds)[number]

export type TabFaultKind = (typeof tabFaultKinds)[number]

export type DeviceFaultKind = (typeof deviceFaultKinds)[number]

export type LieKind = (typeof lieKinds)[number]

export type StoryFaultKind =
  | FaultKind
  | LieKind
  | DeviceFaultKind
  | TabFaultKind
  | VisitFaultKind
  | RelayFaultKind

export const storyFaultKinds: readonly StoryFaultKind[] = [
  ...ringFaultKinds,
  ...lieKinds,
  ...deviceFaultKinds,
  ...tabFaultKinds,
  ...visitFaultKinds,
  ...mailboxFaultKinds
]

export function isOfRing(kind: StoryFaultKind): kind is FaultKind {
  return ringFaultKinds.some(each => each === kind)
}

/** True for a fault that destroys acknowledged data. */
export function isDamaging(kind: StoryFaultKind): boolean {
  return isOfRing(kind) && damagingKinds.includes(kind)
}

export function isOfDevices(kind: StoryFaultKind): kind is DeviceFaultKind {
  return deviceFaultKinds.some(each => each === kind)
}

export function isOfTabs(kind: StoryFaultKind): kind is TabFaultKind {
  return tabFaultKinds.some(each => each === kind)
}

export function isOfVisits(kind: StoryFaultKind): kind is VisitFaultKind {
  return visitFaultKinds.some(each => each === kind)
}

export function isOfRelays(kind: StoryFaultKind): kind is RelayFaultKind {
  return mailboxFaultKinds.some(each => each === kind)
}

export function isLie(kind: StoryFaultKind): kind is LieKind {
  return lieKinds.some(lie => lie === kind)
}
