/** The limits that applications meet, by subject, each with its value and its comment. */
import * as coreLimits from '../../../src/dynamo/core/limits.ts'
import { clockSkewMsMax, ticketBytesMax } from '../../../src/dynamo/core/members/ticket.ts'
import { secretLengthMax } from '../../../src/store/engine/input/secret.ts'
import { declarationsOf, exportsOf, meaningOf } from './declarations.ts'
import { code, paragraphs, table } from './markdown.ts'

const limits = { ...coreLimits, clockSkewMsMax, ticketBytesMax, secretLengthMax }
type Limit = keyof typeof limits

const subjects: Readonly<Record<string, readonly Limit[]>> = {
  'Keys and values': [
    'keyBytesMax',
    'valueBytesMax',
    'jsonDepthMax',
    'siblingsMax',
    'recordBytesMax',
    'heldSiblingsMax',
    'readBytesMax',
    'contextTokenBytesMax'
  ],
  Requests: [
    'requestsInFlightMax',
    'requestBytesInFlightMax',
    'timeoutMsMax',
    'rangeLimitMax',
    'batchWritesMax',
    'batchBytesMax',
    'moveFollowedMs',
    'forwardingPlacesMax',
    'outboxWritesMax',
    'outboxBytesMax',
    'retainedWritesMax',
    'retainedWriteBytesMax',
    'retainedWriteMsMin',
    'keptActionsMax',
    'recentWritesMax',
    'recentWriteBytesMax',
    'visitorsMax',
    'visitorsOfPeerMax',
    'roomParticipantsMax',
    'presenceBytesMax'
  ],
  'Tickets and secrets': [
    'grantsMax',
    'ticketBytesMax',
    'requestsPerSecondDefault',
    'writtenBytesPerSecondDefault',
    'watchesDefault',
    'clientTicketMsMax',
    'clockSkewMsMax',
    'clientsMax',
    'revocationsMax',
    'cutoffsMax',
    'cutoffGraceMs',
    'clusterKeysMax',
    'secretLengthMax'
  ],
  'Actions and agree': [
    'actionsMax',
    'actionsBytesMax',
    'actionRecordMsMax',
    'stepBytesMax',
    'actionStepMsMax',
    'concurrentActionsMax',
    'concurrentActionsOfUserMax',
    'claimBytesMax',
    'agreeRoundsMax',
    'agreeLineageMax',
    'agreeCallsMax'
  ],
  'The cluster': [
    'membersMax',
    'partitionsMin',
    'partitionsMax',
    'replicasMax',
    'weightMax',
    'nameBytesMax'
  ],
  Storage: [
    'keysMaxDefault',
    'spareKeysMax',
    'browserStorageBytesMaxDefault',
    'keptBytesMaxDefault',
    'keptBytesMaxInBrowser',
    'offlineListsMax',
    'hintBytesPerTargetMax',
    'diskReserveBytesDefault',
    'browserTabsMax'
  ],
  Connections: [
    'connectionsMaxNodejs',
    'connectionsMaxBrowser',
    'relaysMax',
    'relayCircuitsMax',
    'relayQueuedBytesMax',
    'handshakesPerSecondMax',
    'joinAddressesMax',
    'iceServersMax',
    'relayGrantsMax'
  ]
}

const symbols = new Map([
  ...exportsOf('dynamo/core/limits'),
  ...exportsOf('dynamo/core/members/ticket'),
  ...exportsOf('store/engine/input/secret')
])

export function limitSections(): string {
  return paragraphs(
    Object.entries(subjects).flatMap(([subject, names]) => [`## ${subject}`, limitTable(names)])
  )
}

/** The limits that the reference shows. */
export const shownLimits: readonly string[] = Object.values(subjects).flat()

/** A table of all limits. It cannot be made while one of them has no comment. */
export const allLimitsTable = (): string =>
  limitTable([...symbols.keys()].filter(name => isLimit(name)))

const isLimit = (name: string): name is Limit => Object.hasOwn(limits, name)

function limitTable(names: readonly Limit[]): string {
  const meaning = (name: Limit): string => {
    const symbol = symbols.get(name)
    return symbol === undefined ? '' : declarationsOf(symbol).map(meaningOf).join(' ')
  }
  return table(
    ['name', 'value', 'means'],
    names.map(name => [code(name), valueText(name), meaning(name)])
  )
}

/**
 * The value in the largest unit that divides it. The name of a limit tells whether it counts bytes
 * or milliseconds.
 */
function valueText(name: Limit): string {
  const value: number = limits[name]
  if (value < 1) return `1/${1 / value}`
  const units = name.includes('Bytes') ? byteUnits : /Ms(?![a-z])/.test(name) ? timeUnits : []
  const [size, unit] = units.find(([each]) => value % each === 0) ?? [1, '']
  return `${(value / size).toLocaleString('en-US')} ${unit}`.trim()
}

type Units = readonly (readonly [size: number, name: string])[]

const byteUnits: Units = [
  [1024 * 1024, 'MiB'],
  [1024, 'KiB'],
  [1, 'bytes']
]
const timeUnits: Units = [
  [86_400_000, 'd'],
  [60_000, 'min'],
  [1000, 's'],
  [1, 'ms']
]
