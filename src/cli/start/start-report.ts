/**
 * Output of a running peer: first who it is and how to reach it, then what changes around it. As
 * JSON, one object per line.
 */
import process from 'node:process'
import type { Peer } from '../../store/api/peer.ts'
import type { PeerStatus } from '../../store/api/status.ts'
import { printableJson } from '../../store/support/escape.ts'
import { invocationText, shellQuoted, typedPath } from '../shell/invocation/invocation-text.ts'
import { dataFolderDefault } from '../shell/invocation/shared-flags.ts'
import { hasMoves, isMoved, MoveLines, movesText } from '../shell/report/move-lines.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { pairs } from '../shell/terminal/table.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { terminalLogger, type TerminalLogger } from '../shell/report/terminal-logger.ts'

/**
 * Reports that the peer is running. `data` is its data folder. With `isOnLan` (the flag `--lan`),
 * the text also shows the addresses by which a page can join.
 */
export async function reportReady(
  peer: Peer,
  data: string,
  terminal: Terminal,
  isJson: boolean,
  isOnLan = false
): Promise<void> {
  const { addresses } = peer.status()
  const text = isJson
    ? readyJson(peer, addresses, data)
    : readyText(peer, addresses, data, terminal, isOnLan)
  await terminal.print(text).catch(() => {})
  terminal.tellParent({ type: 'ready', peerId: peer.peerId, addresses, data })
}

/** Reports the progress and completion of a join, until `signal` aborts. */
export function reportJoined(peer: Peer, terminal: Terminal, signal: AbortSignal): void {
  const joinReported = new AbortController()
  const otherMemberCount = (): number =>
    peer.members().filter(member => !member.self && member.status === 'up').length
  const check = (): void => {
    if (peer.status().state !== 'up' || otherMemberCount() === 0) return
    joinReported.abort()
    terminal.note(`joined; the cluster has ${otherMemberCount() + 1} members`)
  }
  const isAlone = peer.members().every(member => member.self)
  for (const name of ['member:up', 'members:known', 'ring:changed'] as const)
    peer.addEventListener(name, check, { signal: AbortSignal.any([signal, joinReported.signal]) })
  check()
  if (joinReported.signal.aborted) return
  terminal.note(
    isAlone
      ? 'no other peer has answered yet; this one serves already, and keeps trying'
      : 'serves already, and counts towards quorums once it has received its partitions'
  )
}

/** Reports what happens around the peer until `signal` aborts. */
export function reportEvents(
  peer: Peer,
  terminal: Terminal,
  isJson: boolean,
  signal: AbortSignal
): void {
  const report = (event: string, detail: object, text: string): void => {
    if (isJson) terminal.print(printableJson({ event, ...detail })).catch(() => {})
    else terminal.note(text)
  }
  for (const name of [
    'member:up',
    'member:leaving',
    'member:left',
    'member:evicted',
    'member:suspect',
    'member:reachable'
  ] as const) {
    peer.addEventListener(
      name,
      ({ detail }) =>
        report(
          name,
          { peerId: detail.peerId },
          `${shortPeer(detail.peerId)} ${MEMBER_WORDS[name]}`
        ),
      { signal }
    )
  }
  // Only the storage's return is reported here. When it was lost, the peer itself logged a warning.
  peer.addEventListener(
    'storage:reopened',
    ({ detail }) => report('storage:reopened', detail, 'the data folder can be used again'),
    {
      signal
    }
  )
}

/** Reports the progress of ring changes and new ring warnings, until `signal` aborts. */
export function reportMoves(
  peer: Peer,
  terminal: Terminal,
  isJson: boolean,
  signal: AbortSignal
): void {
  const lines = new MoveLines(terminal)
  const report = (moves: PeerStatus['moves']): void => {
    if (isJson)
      return void terminal.print(printableJson({ event: 'moves:progress', moves })).catch(() => {})
    if (hasMoves(moves) && !isMoved(moves)) return lines.show(moves)
    lines.end()
    if (hasMoves(moves)) terminal.note(`moved: ${movesText(moves)}`)
  }
  let warned: readonly string[] = []
  const warn = (): void => {
    const { warnings, warningCodes } = peer.status()
    const added = warnings.filter(warning => !warned.includes(warning))
    const areWarningsOver = warnings.length === 0 && warned.length > 0
    warned = warnings
    if (isJson) {
      if (added.length > 0 || areWarningsOver)
        terminal
          .print(printableJson({ event: 'ring:warning', warnings, warningCodes }))
          .catch(() => {})
      return
    }
    for (const warning of added) terminal.note(`warning: ${warning}`)
    if (areWarningsOver) terminal.note('the ring is as it should be again: no warning is left')
  }
  peer.addEventListener('moves:progress', ({ detail }) => report(detail), { signal })
  peer.addEventListener('ring:changed', warn, { signal })
  signal.addEventListener('abort', () => lines.end(), { once: true })
  if (!isMoved(peer.status().moves)) report(peer.status().moves)
  warn()
}

/**
 * Returns the logger to create the peer with, so that even the warnings of its start are printed.
 * They tell of refusals, of addresses that cannot be used, and of failures of the storage.
 */
export function startLogger(
  terminal: Terminal,
  isVerbose: boolean,
  isJson: boolean
): TerminalLogger {
  if (!isJson) return terminalLogger(terminal, isVerbose)
  return terminalLogger(terminal, isVerbose, (_text, what, details) => {
    terminal.print(printableJson({ event: 'warning', what, ...details })).catch(() => {})
  })
}

const MEMBER_WORDS = {
  'member:up': 'is up',
  'member:leaving': 'is leaving',
  'member:left': 'left',
  'member:evicted': 'was evicted',
  'member:suspect': 'does not answer',
  'member:reachable': 'answers'
} as const

function readyJson(peer: Peer, addresses: readonly string[], data: string): string {
  const members = peer.members().filter(member => !member.self && member.status === 'up')
  const { peerId, cluster } = peer
  return printableJson({
    event: 'ready',
    peerId,
    cluster,
    addresses,
    data,
    pid: process.pid,
    members: members.map(member => member.peerId)
  })
}

function readyText(
  peer: Peer,
  addresses: readonly string[],
  data: string,
  terminal: Terminal,
  isOnLan: boolean
): string {
  const program = invocationText(
    terminal.environment,
    process.argv[1] ?? 'dynamesh',
    terminal.folder
  )
  const folder = typedPath(terminal.folder, data)
  const dataFlag =
    folder === typedPath(terminal.folder, dataFolderDefault) ? '' : ` --data ${shellQuoted(folder)}`
  const forPages = addresses.filter(address => /\/(wss?|webrtc-direct)\//.test(address))
  return `${pairs([
    ['peer', peer.peerId],
    ['cluster', peer.cluster],
    ['data', folder],
    ['join by', ...(addresses.length === 0 ? ['-'] : addresses)],
    ...(isOnLan ? [['in a page', `join: ${JSON.stringify(forPages)}`] as const] : []),
    ['try', `${program} put hello --value world${dataFlag}`, `${program} get hello${dataFlag}`]
  ])}\nCtrl-C stops it.`
}
