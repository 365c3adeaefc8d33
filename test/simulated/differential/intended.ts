/**
 * The intended differences between a release and today's code. Each `explains` is as narrow as it can
 * be, because it would also hide a break that fits it.
 */
import type { Observation } from './observation.ts'
import { users, type Program, type Step, type User } from './program.ts'

export interface Difference extends Omit<Observation, 'result'>, Pick<Program, 'topology'> {
  readonly before: string
  readonly after: string
  /** The earlier steps, without the calls for other ids. */
  readonly history: readonly Step[]
}

export interface Intended {
  /** Quotes `CHANGELOG.md`, which a test checks. */
  readonly changelog: string
  readonly explains: (difference: Difference) => boolean
}

const since090: readonly Intended[] = [
  {
    changelog: 'no longer lets a value come back that an expired value had replaced',
    explains: ({ of, id, history, after }) =>
      (of === 'read' || of === 'holdings') &&
      id !== 'firstSync' &&
      hasImportAfterExpiry(history) &&
      isAbsent(after)
  },
  {
    changelog: 'It warns of the expired values that it leaves out',
    explains: ({ id, history, before, after }) =>
      id === 'export' &&
      hasExpiry(history) &&
      before === '{"hasWarned":false}' &&
      after === '{"hasWarned":true}'
  },
  {
    changelog: 'A backup of a member that has not finished its first sync',
    explains: ({ id, history, before, after }) =>
      id === 'firstSync' &&
      before === '"complete"' &&
      after === '"none"' &&
      hasNewcomersExport(history) &&
      hasImport(history)
  }
]

const since080: readonly Intended[] = [
  {
    changelog: 'A deleted note stays deleted while its author has it open',
    explains: ({ of, history, before, after }) =>
      of === 'read' && isDeletedWhileOpen(history) && !hasExtraWord(after, before)
  },
  {
    changelog: "A device's `keys()` and backups leave out expired values",
    explains: ({ of, history, after }) =>
      of === 'holdings' && hasExpiry(history) && !after.includes('true')
  },
  {
    changelog: 'after an `import` that skips nothing',
    explains: ({ id, history, after }) =>
      id === 'firstSync' &&
      after === '"complete"' &&
      hasImport(history) &&
      !hasNewcomersExport(history)
  },
  {
    changelog: 'A `delete` and a `put` of one entry in one batch',
    explains: ({ of, history, before, after }) =>
      of === 'read' &&
      has(history, 'reset') &&
      has(history, 'go offline') &&
      onlyCounts(before) === onlyCounts(after)
  },
  {
    changelog: 'reads its own writes offline after other members have taken them over',
    explains: ({ topology, isOffline, history, user, before, after }) =>
      topology === 'servers' &&
      isOffline &&
      has(history, 'add members') &&
      history.some(step => step.user === user && step.kind !== 'peer') &&
      (before.startsWith('ERR_') || (hasExtraWord(after, before) && !hasExtraWord(before, after)))
  },
  {
    changelog: 'A `put` there builds on that copy',
    explains: ({ topology, of, history }) =>
      topology === 'servers' &&
      of === 'read' &&
      users.some(user => putsOfflineAfterHandoff(history, user))
  }
]

/** Each list holds from its release to the next one. */
export function intendedSince(commit: string): readonly Intended[] {
  if (commit.startsWith('717d55c')) return since090
  return commit.startsWith('a9ec7d0') ? since080 : []
}

function has(history: readonly Step[], call: Step['call']): boolean {
  return history.some(step => step.call === call)
}

function hasExpiry(history: readonly Step[]): boolean {
  return history.some(({ call }) => call.startsWith('expire'))
}

function hasImport(history: readonly Step[]): boolean {
  return history.some(({ call }) => call.startsWith('import'))
}

function hasImportAfterExpiry(history: readonly Step[]): boolean {
  const expiryAt = history.findIndex(({ call }) => call.startsWith('expire'))
  const exportAt = history.findIndex(({ call }, at) => call === 'export' && at > expiryAt)
  return expiryAt >= 0 && exportAt >= 0 && hasImport(history.slice(exportAt))
}

function isAbsent(result: string): boolean {
  return ['[]', '[null,null]', '{"isListed":false,"isInBackup":false}'].includes(result)
}

/** True if somebody has exported from a new device, which may not have finished its first sync. */
function hasNewcomersExport(history: readonly Step[]): boolean {
  const newcomers = new Set<User>()
  for (const { user, call } of history) {
    if (call === 'take a new device') newcomers.add(user)
    if (call === 'export' && newcomers.has(user)) return true
  }
  return false
}

function hasExtraWord(result: string, other: string): boolean {
  const wordsOf = (text: string): readonly string[] => text.match(/#\d+|ERR_/g) ?? []
  return wordsOf(result).some(word => !wordsOf(other).includes(word))
}

function onlyCounts(result: string): string {
  return result.replaceAll(/"title":"[^"]*","done":\w+|"tags":\[.*?\]/g, '')
}

function isDeletedWhileOpen(history: readonly Step[]): boolean {
  const authors = new Set<string>()
  for (const { user, call } of history) {
    if (call === 'type') authors.add(user)
    if (call === 'close' || call === 'restart') authors.delete(user)
    if (call === 'delete' && authors.size > 0) return true
  }
  return false
}

function putsOfflineAfterHandoff(history: readonly Step[], user: User): boolean {
  const own = history.filter(step => step.user === user || step.call === 'add members')
  let [hasWritten, hasHandedOver, isOffline] = [false, false, false]
  for (const { kind, call } of own) {
    if (hasHandedOver && isOffline && kind === 'task' && ['put', 'expire'].includes(call))
      return true
    if (kind !== 'peer') hasWritten = true
    if (call === 'add members') hasHandedOver = hasWritten
    if (call === 'go offline' || call === 'go online') isOffline = call === 'go offline'
  }
  return false
}
