/** `dynamesh repair`: compares the owners of a range now, instead of waiting for anti-entropy. */
import { concatBytes } from '../../dynamo/core/bytes/bytes.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PartitionRange, RepairProgress } from '../../store/peer/operations/range-repair.ts'
import type { Access } from '../access/access.ts'
import { withAccess } from '../access/open-access.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { typedKey } from '../data/requests/request-options.ts'
import { printableJson } from '../../store/support/escape.ts'
import { bar } from '../shell/terminal/table.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/** Interval between progress lines where there is no terminal. */
const reportEveryMs = 5000

export const repairCommand: Command = {
  name: 'repair',
  summary: 'Compare the owners of a range now, and send what they lack.',
  description: [
    'Each server that owns a partition compares its Merkle tree with those of the other owners. Exit code 0 means that the servers have stored all that was found; 75, that one could not be compared. It is safe to interrupt and to repeat.',
    'It compares only hashes, and does not read the values again. What only a tab has, that tab sends by itself. A peer with the role client cannot ask for a repair.',
    'Peers do the same in the background (anti-entropy), so it needs no schedule. For a damaged data folder whose peer does not start, use `dynamesh salvage`.'
  ],
  arguments: [],
  flags: {
    range: {
      kind: 'text',
      value: 'FIRST..LAST',
      help: 'Partition numbers, like 0..255 or 7. Default: the whole ring.'
    },
    key: {
      kind: 'text',
      value: 'KEY',
      help: `The partition of this key, or of a list: '["list",""]'.`
    },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh repair', 'the whole ring'],
    ['dynamesh repair --range 0..255 --json', 'a quarter of it, with the progress as JSON lines'],
    ['dynamesh repair --key cart:42', 'one partition']
  ],
  run: async (invocation, terminal) => {
    const typed = typedRange(invocation)
    return withAccess(invocation, terminal, async access => {
      const range = typed ?? (await rangeOf(access, invocation.text('key')))
      const result = await follow(
        access.repair(range, terminal.interrupted),
        terminal,
        invocation.switch('json')
      )
      if (result?.incomplete === 0) return exitCode.ok
      const message = `${counted(result?.incomplete ?? 0, 'partition')} could not be repaired on all servers. See \`dynamesh members\`, then repeat.`
      throw new StoreError('ERR_READ_QUORUM', message, {
        details: { unfinished: result?.unfinished }
      })
    })
  }
}

function typedRange(invocation: Invocation): PartitionRange | undefined {
  const text = invocation.text('range')
  if (text === undefined) return undefined
  if (invocation.has('key'))
    throw usageError('--range and --key both choose what to repair; give one of them.')
  const [, first, last = first] = /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(text) ?? []
  if (first === undefined)
    throw usageError(`--range takes partition numbers like 0..255 or 7, and '${text}' is not that.`)
  return { first: Number(first), last: Number(last) }
}

async function rangeOf(access: Access, key: string | undefined): Promise<PartitionRange> {
  if (key === undefined) return { first: 0, last: (await access.ring()).partitions - 1 }
  const bytes = typedKey(key, '--key', true)
  // `["list",""]` names a list, and is no whole key. With `true`, `typedKey` accepts it, and
  // returns the prefix of the list's keys. Appending a zero byte makes it the key of an item, and
  // every item of a list lies in the list's partition.
  const namesList = /^\[.*""\s*\]\s*$/s.test(key)
  const { partition } = await access.place(namesList ? concatBytes(bytes, Uint8Array.of(0)) : bytes)
  return { first: partition, last: partition }
}

async function follow(
  steps: AsyncIterable<RepairProgress>,
  terminal: Terminal,
  isJson: boolean
): Promise<RepairProgress | undefined> {
  let last: RepairProgress | undefined
  let reportedAtMs = performance.now()
  try {
    for await (last of steps) {
      if (isJson) await terminal.print(printableJson(last))
      else if (terminal.stderrIsTerminal)
        terminal.redraw(`${bar(last.compared / last.partitions, 20)}  ${progressText(last)}`)
      else if (performance.now() - reportedAtMs >= reportEveryMs) {
        reportedAtMs = performance.now()
        terminal.note(progressText(last))
      }
    }
  } finally {
    terminal.redraw('')
  }
  if (isJson || last === undefined) return last
  await terminal.print(progressText(last))
  if (last.unfinished.length > 0)
    await terminal.print(
      `not reached or not up to date: ${last.unfinished.map(shortPeer).join(', ')}`
    )
  return last
}

function progressText({ compared, partitions, copies }: RepairProgress): string {
  return `${compared} of ${counted(partitions, 'partition')} compared, ${copies} ${copies === 1 ? 'copy' : 'copies'} sent`
}
