/**
 * `dynamesh get`: writes a value's bytes. If the key has several concurrent values, it writes none
 * unless told which, because concatenating them would give garbage. The exception is a collection's
 * entry in readable output, whose values are merged.
 */
import { counted } from '../../dynamo/core/text/counted.ts'
import { writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { siblingsMax } from '../../dynamo/core/limits.ts'
import type { GetResult } from '../../store/api/requests.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { withAccess } from '../access/open-access.ts'
import { acceptsOwnCopy, getOptions, keyArgument } from '../data/requests/request-options.ts'
import { reason } from '../shell/terminal/named-file.ts'
import { accessFlags, commonFlags, keyHelp, readFlags } from '../shell/invocation/shared-flags.ts'
import { conflictLines } from '../shell/report/conflict-lines.ts'
import { conflictsAmong } from '../shell/report/item-lines.ts'
import { getJson, siblingTable } from '../shell/report/sibling-list.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { writeEntry, writeFrames, writeValue } from '../data/requests/value-output.ts'

export const getCommand: Command = {
  name: 'get',
  summary: 'Write the value of a key to standard output.',
  description: [
    'Writes the bytes of the value as they are; on a terminal, characters that could act on it are escaped. A key without a value writes nothing and ends with exit code 1.',
    "On a terminal, and with --readable, a collection's entry is shown as its JSON value, with its siblings merged. A counter, set or map that holds nothing is left out, because only the app knows the type. Its conflicts go to standard error, and --json has them too.",
    'A key with several concurrent values (siblings) writes nothing, lists them on standard error, and ends with exit code 2: choose one with --sibling, or take all with --all or --json. `dynamesh put --resolve` then makes one value of them.',
    keyHelp
  ],
  arguments: [{ name: 'KEY', required: true }],
  flags: {
    sibling: {
      kind: 'integer',
      value: 'K',
      min: 1,
      // `siblingsMax` limits only puts. Repair, handoff and offline writes can leave more siblings.
      max: siblingsMax * 16,
      help: 'Write sibling number K of the list.'
    },
    all: { kind: 'switch', help: 'Write all siblings, each as <bytes>:<value>, and a line end.' },
    raw: { kind: 'switch', help: 'Write the bytes as they are, onto a terminal too.' },
    readable: {
      kind: 'switch',
      help: "Write what a terminal is shown, into a pipe or file too: a collection's entry as JSON."
    },
    'context-file': {
      kind: 'text',
      value: 'FILE',
      help: 'Write the context to FILE, for put --context-file.'
    },
    ...readFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh get hello', 'the value of a key'],
    ['dynamesh get photo > photo.jpg', 'byte for byte into a file'],
    [`dynamesh get '["chat:7","09:12"]'`, 'an item of a list'],
    [`dynamesh get '["todos","milk"]' --readable | jq .title`, "a field of a collection's entry"],
    ['dynamesh get cart:42 --json', 'all siblings, who wrote each, and the context'],
    ['dynamesh get cart:42 --sibling 2', 'one of several concurrent values'],
    [
      'dynamesh get hello --cluster shop --join /ip4/127.0.0.1/tcp/4301/p2p/12D3Koo…',
      'without a peer on this machine'
    ]
  ],
  run: async (invocation, terminal) => {
    const key = keyArgument(invocation)
    const modes = ['all', 'sibling', 'json'].filter(name => invocation.has(name))
    if (modes.includes('sibling') && modes.length > 1)
      throw usageError('--sibling writes one value, --all and --json write all; give one of them.')
    const other = ['raw', 'json'].find(name => invocation.switch(name))
    if (other !== undefined && invocation.switch('readable'))
      throw usageError(`--readable and --${other} are two forms of output; give one of them.`)
    const result = await withAccess(invocation, terminal, access =>
      access.get(key, getOptions(invocation, terminal))
    )
    await saveContext(invocation, terminal, result)
    // `kept` means that the answer is the peer's cached copy.
    if (result.from === 'kept')
      terminal.note(
        '(the owners of this key cannot be reached: this is what the peer keeps; others may have written since)'
      )
    if (result.from === 'owners' || acceptsOwnCopy(invocation))
      return output(invocation, terminal, key, result)
    // A script must not take a stale copy for the current value. Nor may it be told that the key has
    // no value, since it might then write a first one over what the owners have.
    if (result.values.length > 0 || invocation.switch('json'))
      await output(invocation, terminal, key, result)
    else terminal.note(`${keyText(key)}: not in the peer's copy`)
    return exitCode.temporary
  }
}

async function output(
  invocation: Invocation,
  terminal: Terminal,
  key: Uint8Array,
  result: GetResult
): Promise<number> {
  const isAll = invocation.switch('all')
  if (invocation.switch('json')) {
    await terminal.print(printableJson(getJson(key, result), 2))
    if (result.values.length === 0) return exitCode.notFound
    return result.values.length > 1 && !isAll ? exitCode.siblings : exitCode.ok
  }
  if (result.values.length === 0) throw notFound(key)
  const chosen = invocation.number('sibling')
  if (chosen !== undefined) return writeSibling(invocation, terminal, result, chosen)
  if (isAll) return writeAll(invocation, terminal, result)
  const isReadable = wantsReadable(invocation, terminal)
  if (isReadable)
    for (const line of conflictLines(conflictsAmong(result.siblings))) terminal.note(`(${line})`)
  if (result.values.length > 1 && isReadable && (await writeEntry(terminal, result.values))) {
    terminal.note(
      `(merged from ${result.values.length} concurrent values, as the app would; --all lists them)`
    )
    return exitCode.ok
  }
  if (result.values.length > 1) return listSiblings(terminal, key, result, isReadable)
  if (result.siblings.length > 1)
    terminal.note(`(a delete is concurrent with this value; the next put settles it)`)
  await writeValue(terminal, result.values[0] ?? new Uint8Array(), isReadable)
  return exitCode.ok
}

function wantsReadable(invocation: Invocation, terminal: Terminal): boolean {
  return invocation.switch('readable') || (terminal.stdoutIsTerminal && !invocation.switch('raw'))
}

async function writeSibling(
  invocation: Invocation,
  terminal: Terminal,
  { siblings }: GetResult,
  chosen: number
): Promise<number> {
  const sibling = siblings[chosen - 1]
  if (sibling === undefined)
    throw usageError(
      `--sibling ${chosen}: the key has ${counted(siblings.length, 'sibling')}, counted from 1.`
    )
  if (sibling.value === undefined)
    throw new StoreError('ERR_NOT_FOUND', `Sibling ${chosen} is a delete; it has no value.`)
  await writeValue(terminal, sibling.value, wantsReadable(invocation, terminal))
  return exitCode.ok
}

async function writeAll(
  invocation: Invocation,
  terminal: Terminal,
  { siblings }: GetResult
): Promise<number> {
  if (terminal.stdoutIsTerminal || invocation.switch('readable'))
    await terminal.print(siblingTable(siblings, wantsReadable(invocation, terminal)))
  else await writeFrames(terminal, siblings)
  return exitCode.ok
}

function listSiblings(
  terminal: Terminal,
  key: Uint8Array,
  { siblings }: GetResult,
  isReadable: boolean
): number {
  terminal.note(
    `${keyText(key)} has ${siblings.length} concurrent values; none is written to standard output.`
  )
  terminal.note(siblingTable(siblings, isReadable))
  terminal.note(
    'Choose one with --sibling K, or take all with --all or --json; make one of them with `dynamesh put --resolve`.'
  )
  return exitCode.siblings
}

async function saveContext(
  invocation: Invocation,
  terminal: Terminal,
  { context }: GetResult
): Promise<void> {
  const file = invocation.text('context-file')
  if (file === undefined) return
  try {
    await writeFile(resolve(terminal.folder, file), toBase64Url(context) + '\n')
  } catch (error) {
    throw new StoreError('ERR_IO', `The context cannot be written to ${file}: ${reason(error)}.`, {
      cause: error
    })
  }
}

function notFound(key: Uint8Array): StoreError {
  return new StoreError('ERR_NOT_FOUND', `${keyText(key)}: not found`)
}
