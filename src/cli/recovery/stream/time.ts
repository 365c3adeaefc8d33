/**
 * Parses `--at` and the other flags that name a *restore point*, which is a point in time of a
 * continuous backup.
 */
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'

export const restorePointFlags: Flags = {
  at: {
    kind: 'text',
    value: 'TIME',
    help: "In place of FILE, a restore point of the continuous backup: now, '10 minutes ago' or 2027-03-01T14:30Z. Without a zone, it is this machine's time."
  },
  backup: {
    kind: 'text',
    value: 'PLACE',
    help: 'The bucket or folder of that backup. Default: that of the server that runs on --data, or DYNAMESH_BACKUP.'
  },
  'skip-damaged': {
    kind: 'switch',
    help: 'With --at: leave out what is damaged or missing, and list it.'
  }
}

/**
 * True if the command is to read a restore point, and false if it is to read a file. A command with
 * neither a file nor `--at` is a usage error, unless it has `--check` (`isCheck`). That checks the
 * latest restore point.
 */
export function namesRestorePoint(
  invocation: Invocation,
  hasFile: boolean,
  isCheck = false
): boolean {
  const flag = Object.keys(restorePointFlags).find(name => invocation.has(name))
  if (hasFile && flag !== undefined)
    throw usageError(`--${flag} is for the continuous backup, so give no FILE.`)
  if (hasFile || isCheck || invocation.has('at')) return !hasFile
  throw usageError(
    "This needs FILE, or a moment of the continuous backup, as in --at '10 minutes ago'."
  )
}

const unitsMs: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 7 * 86_400_000
}
/** A count and a unit, as in `10 minutes ago`, `1.5h ago` or `an hour ago`. */
const relativeTime =
  /^(\d+(?:\.\d+)?|an?) ?([smhdw]|(?:sec|second|min|minute|hour|day|week)s?) ago$/
/** A day, a time and an optional zone of ISO 8601 in lower case, as in `2027-03-01t14:30z`. */
const absoluteTime =
  /^(\d{4}-\d\d-\d\d)[t ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?) ?(z|[+-]\d\d:?\d\d)?$/

/** Parses the time of `--at`. Returns `undefined` for `now`, which is the latest restore point. */
export function timeIn(given: string, nowMs: number): number | undefined {
  const text = given.trim().toLowerCase()
  if (text === 'now') return undefined
  const [, count, unit = ''] = relativeTime.exec(text) ?? []
  if (count !== undefined) {
    const units = count === 'a' || count === 'an' ? 1 : Number(count)
    return nowMs - units * (unitsMs[unit.charAt(0)] ?? 0)
  }
  const [, day = '', time, zone = ''] = absoluteTime.exec(text) ?? []
  const atMs = Date.parse(`${day}T${time}${zone.toUpperCase()}`)
  // JavaScript takes February 30 for a day in March.
  if (Number.isNaN(atMs) || !new Date(day).toISOString().startsWith(day))
    throw usageError("--at must be now, or a time such as '10 minutes ago' or 2027-03-01T14:30Z.")
  // A time up to one minute in the future is tolerated.
  if (atMs <= nowMs + 60_000) return atMs
  throw usageError(
    `--at is in the future: it is ${new Date(nowMs).toISOString()}. Check the time zone.`
  )
}
