/** `dynamesh status`: how one peer is doing. */
import { diskSpace } from '../../adapters/filesystem/disk-space.ts'
import { diskReserveBytesDefault } from '../../dynamo/core/limits.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { readLabel } from '../../platforms/nodejs/app-folder/layout.ts'
import type { ServerStatus } from '../../platforms/nodejs/control/controlled-peer.ts'
import type { MailboxStatus } from '../../store/api/mailbox.ts'
import type { MemberInfo } from '../../store/api/members.ts'
import type { PeerStatus } from '../../store/api/status.ts'
import { setTimeout as pause } from 'node:timers/promises'
import { isOverNetwork } from '../access/cluster-options.ts'
import type { Access } from '../access/access.ts'
import { bytesText } from '../shell/report/bytes-text.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { linkLines } from '../shell/report/link-lines.ts'
import { isMoved, MoveLines, movesText } from '../shell/report/move-lines.ts'
import { dataFolder, withAccess } from '../access/open-access.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { pairs } from '../shell/terminal/table.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/** Polling interval while watching a peer. */
const watchEveryMs = 250

export const statusCommand: Command = {
  name: 'status',
  summary: 'Show how an app or a peer is doing.',
  description: [
    'State, addresses, connections, what is stored, and hints: writes that wait here for an owner that was away (hinted handoff).'
  ],
  arguments: [],
  flags: {
    watch: {
      kind: 'switch',
      help: 'Follow what moves because the ring changed, until all of it is where it belongs.'
    },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh status', 'the peer on ./dynamesh-data'],
    [
      'dynamesh status --watch',
      'how far a join, a leave or an eviction has come, rate and time left'
    ],
    ['dynamesh status --data /var/lib/dynamesh --json', 'another one, for programs']
  ],
  run: async (invocation, terminal) => {
    const isJson = invocation.switch('json')
    await withAccess(invocation, terminal, async access => {
      if (invocation.switch('watch')) return watch(access, isJson, terminal)
      const members = await access.members()
      const status = await withDiskWarning(
        withTwoServersWarning(await access.status(), members),
        invocation,
        terminal
      )
      if (isJson) return terminal.print(printableJson(status, 2))
      // The peer is alone if it owns partitions of the ring, and no other member does.
      const isAlone = members.every(({ self, partitionsOwned: owned }) =>
        self ? owned > 0 : owned === 0
      )
      return terminal.print(statusText(status, isAlone && (await isApp(invocation, terminal))))
    })
    return exitCode.ok
  }
}

/**
 * True if the data folder is that of an app, which alone has the *label* file `app.json`. A label
 * that cannot be read must not keep an operator from seeing the status.
 */
async function isApp(invocation: Invocation, terminal: Terminal): Promise<boolean> {
  if (isOverNetwork(invocation, terminal)) return false
  return (await readLabel(dataFolder(invocation, terminal)).catch(() => undefined)) !== undefined
}

/**
 * The rows for the warnings. An app on one machine gets no warning of too few members, because most
 * apps are meant to run so.
 */
function warningRows(
  { warnings, warningCodes, backup }: ServerStatus,
  isLoneApp: boolean
): readonly (readonly [string, string])[] {
  const rows = warnings.map(warning => ['warning', warning] as const)
  if (!isLoneApp) return rows
  const advice = backup
    ? 'The backup has the other.'
    : 'Backups are the only other copy: set DYNAMESH_BACKUP, or run "dynamesh backup".'
  return [
    ['copies', `one, on this machine. ${advice}`],
    ...rows.filter((_, index) => warningCodes[index] !== 'WARN_FEW_MEMBERS')
  ]
}

function withWarning(status: ServerStatus, code: string, text: string): ServerStatus {
  const { warnings, warningCodes } = status
  return {
    ...status,
    warnings: [...warnings, text],
    warningCodes: [...warningCodes, code]
  }
}

/** Warns of a ring of exactly two servers, in which a write waits for both. */
function withTwoServersWarning(status: ServerStatus, members: readonly MemberInfo[]): ServerStatus {
  const servers = members.filter(({ durable, partitionsOwned }) => durable && partitionsOwned > 0)
  if (servers.length !== 2) return status
  const warning =
    'there are two servers, so while either is away, the other may refuse the writes of a back end: add a third'
  return withWarning(status, 'WARN_TWO_SERVERS', warning)
}

/** Warns of a full disk. The peer's state does not show that, since reads and deletes go on. */
async function withDiskWarning(
  status: ServerStatus,
  invocation: Invocation,
  terminal: Terminal
): Promise<ServerStatus> {
  const { persistent, location, isDiskLow = false } = status.storage
  if (!persistent || isOverNetwork(invocation, terminal)) return status
  const { freeBytes } = await diskSpace(location).catch(() => ({ freeBytes: Infinity }))
  // The *reserve* is the free space below which a storage refuses ordinary writes. So the disk
  // always counts as full below the reserve. A large storage refuses writes even earlier, because
  // it also keeps space free for a compaction. It sets `isDiskLow` when it refuses writes or soon
  // will. If that flag is set, the warning comes earlier too, below three times the reserve.
  const fullBelowBytes = diskReserveBytesDefault * (isDiskLow ? 3 : 1)
  if (freeBytes >= fullBelowBytes) return status
  const warning = `the disk is full, with ${bytesText(freeBytes)} left, so writes are refused or soon will be: free some space`
  return withWarning(status, 'WARN_DISK_FULL', warning)
}

/** Shows the moves until they finish or the user interrupts. */
async function watch(access: Access, isJson: boolean, terminal: Terminal): Promise<void> {
  const lines = new MoveLines(terminal)
  let lastPrinted = ''
  let { moves, state } = await access.status()
  while (!terminal.interrupted.aborted) {
    const text = printableJson({ state, moves })
    if (!isJson) lines.show(moves)
    else if (text !== lastPrinted) await terminal.print(text)
    lastPrinted = text
    if (isMoved(moves) && state !== 'joining' && state !== 'leaving') break
    await pause(watchEveryMs, undefined, { signal: terminal.interrupted }).catch(() => {})
    ;({ moves, state } = await access.status())
  }
  lines.end()
  if (!isJson) await terminal.print(`${state}; ${movesText(moves)}`)
}

function backupRows({ backup }: ServerStatus): readonly (readonly [string, ...string[]])[] {
  if (backup === undefined) return []
  const { location, state, behindMs, problem } = backup
  const line = `${state}, ${(behindMs / 1000).toFixed(1)} s behind, in ${location}`
  return [['backup', line, ...(problem === undefined ? [] : [problem.message])]]
}

function statusText(status: ServerStatus, isLoneApp: boolean): string {
  const { storage } = status
  const limit = storage.bytesMax === undefined ? '' : ` of at most ${bytesText(storage.bytesMax)}`
  const recovered =
    storage.recovered === 0 ? '' : `; ${storage.recovered} damaged rows were set aside`
  const hints = status.hints.map(
    hint => `${hint.count} for ${shortPeer(hint.target)}, ${bytesText(hint.bytes)}`
  )
  const unlinked = status.links.filter(({ way }) => way === 'none').length
  return pairs([
    ['peer', status.peerId],
    ['cluster', status.cluster],
    ['state', status.networkCut ? `${status.state}, network cut` : status.state],
    ...(status.refusal === undefined ? [] : [['not let in', status.refusal.message] as const]),
    ['members', String(status.members)],
    ...(unlinked === 0 ? [] : [['no link to', counted(unlinked, 'member')] as const]),
    ['ring', status.ringDigest],
    ['moves', isMoved(status.moves) ? 'nothing moves' : movesText(status.moves)],
    [
      'background',
      `at most ${Math.round(status.backgroundRecordsPerSecond)} records/s of handoff, moves and repair`
    ],
    ...warningRows(status, isLoneApp),
    ...backupRows(status),
    ...(status.mailboxes ?? []).map(mailboxRow),
    ...status.misconduct.map(report => ['misconduct', ...misconductLines(report)] as const),
    ['addresses', ...orDash(status.addresses)],
    ['connections', ...orDash(linkLines(status))],
    ['storage', `${storage.location}${storage.persistent ? '' : ' (not kept)'}`],
    ['stored', `${counted(status.keys, 'key')}, ${bytesText(storage.bytes)}${limit}${recovered}`],
    ...(storage.repaired === undefined ? [] : [['repaired', storage.repaired] as const]),
    ['hints', ...(hints.length === 0 ? ['none'] : hints)],
    ['replica', status.replicaId]
  ])
}

function mailboxRow({ url, state, problem }: MailboxStatus): readonly [string, ...string[]] {
  const detail =
    state === 'erased' ? 'The link may have been replaced. Ask a member for the new one.' : problem
  return ['mailbox', `${state} at ${url}`, ...(detail === undefined ? [] : [detail])]
}

function misconductLines({
  kind,
  culprit,
  via,
  key,
  evidence,
  atMs,
  count
}: PeerStatus['misconduct'][number]): readonly string[] {
  const who =
    culprit === undefined ? `through ${via}, which may only have passed it on` : `by ${culprit}`
  const where = key === undefined ? '' : `, key ${printableJson(key)}`
  return [
    `${kind} ${who}`,
    `${counted(count, 'time')}, first at ${new Date(atMs).toISOString()}${where}`,
    evidence
  ]
}

function orDash(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? ['-'] : lines
}
