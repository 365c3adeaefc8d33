/**
 * `dynamesh put`: stores bytes under a key, or with the app's model edits a collection's entry.
 *
 * A write of bytes needs a context, which says what it supersedes. By default the command reads the
 * key to get one (`write-context.ts`). The user can instead give the context of an earlier read, or
 * `--add-sibling` for a write that supersedes nothing.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PutResult } from '../../store/api/requests.ts'
import { putEntry } from '../data/entries/put-entry.ts'
import { mustNotCorrupt } from '../data/entries/overwrite-guard.ts'
import { modelFlags, modelOf } from '../data/model/load-model.ts'
import type { Access } from '../access/access.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { withAccess } from '../access/open-access.ts'
import { keyArgument, putOptions } from '../data/requests/request-options.ts'
import { accessFlags, commonFlags, keyHelp, writeFlags } from '../shell/invocation/shared-flags.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readValue } from '../data/requests/value-input.ts'
import { writeContext } from '../data/requests/write-context.ts'
import { notDurable } from '../shell/report/not-durable.ts'

export const putCommand: Command = {
  name: 'put',
  summary: 'Store a value under a key, or edit an entry.',
  description: [
    'The value is the bytes of FILE, of standard input (FILE is - or left out), or the text of --value. A value may be empty.',
    'Supersedes the value that the key has now. If the key has several concurrent values (siblings), nothing is written and the exit code is 2: look at them with `dynamesh get`, then write the merged value with --resolve. A value that somebody else writes at the same moment is not lost; it becomes a sibling.',
    'With --context, or --context-file, the write supersedes exactly what an earlier get had read. With --add-sibling it supersedes nothing. Both work when too few peers answer a read.',
    "With --model, the value of a collection's entry is JSON, and the fields that it names are edited as the app would edit them.",
    'Without a model, the value is plain bytes, which the app could not read as an entry. So they are refused for a key that has an entry or a shared document, and for a new key in a list of entries. --raw writes them all the same. To fix an entry that such bytes have replaced, put its whole value with --model and --resolve.',
    keyHelp
  ],
  arguments: [
    { name: 'KEY', required: true },
    { name: 'FILE', required: false }
  ],
  flags: {
    value: { kind: 'text', value: 'TEXT', help: 'The value as text (UTF-8), instead of a file.' },
    resolve: { kind: 'switch', help: 'Supersede all siblings that the key has now.' },
    'add-sibling': {
      kind: 'switch',
      help: 'Supersede nothing: the value stands beside those that the key has.'
    },
    raw: {
      kind: 'switch',
      help: "Write the bytes as they are, also where the app expects a collection's entry."
    },
    ...modelFlags,
    ...writeFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh put hello --value world', 'a short text'],
    ['dynamesh put photo photo.jpg', 'a file, byte for byte'],
    [
      `dynamesh put '["expenses","paint"]' --value '{"euros":80}' --model model.ts`,
      'one field of an entry'
    ],
    ['tar c notes | dynamesh put notes', 'standard input'],
    ['dynamesh put cart:42 merged.json --resolve', 'one value instead of several siblings'],
    [
      'dynamesh put cart:42 cart.json --context-file cart.ctx',
      'supersede what `dynamesh get cart:42 --context-file cart.ctx` had read'
    ]
  ],
  run: async (invocation, terminal) => {
    const key = keyArgument(invocation)
    checkModes(invocation)
    const value = await readValue(invocation, terminal)
    const model = invocation.switch('raw') ? undefined : await modelOf(invocation, terminal)
    await withAccess(invocation, terminal, async access => {
      const putting = { invocation, terminal, access, key, value }
      // `putEntry` gives false if the model does not cover the key, or if the value is already in
      // an entry's stored format. The bytes are then written as they are.
      if (model !== undefined && (await putEntry(putting, model))) return
      const result = await write(invocation, terminal, access, key, value)
      await report(invocation, terminal, key, value, result)
    })
    return exitCode.ok
  }
}

async function write(
  invocation: Invocation,
  terminal: Terminal,
  access: Access,
  key: Uint8Array,
  value: Uint8Array
): Promise<PutResult> {
  const isSibling = invocation.switch('add-sibling')
  const known = isSibling ? undefined : await writeContext(invocation, terminal, access, key)
  // This refuses plain bytes where the app expects an entry or a shared document.
  if (!invocation.switch('raw')) await mustNotCorrupt(access, key, value, known?.read, terminal)
  if (terminal.interrupted.aborted)
    throw new StoreError('ERR_ABORTED', 'Interrupted before anything was written.')
  return access.put(key, known?.context, value, putOptions(invocation, terminal))
}

function checkModes(invocation: Invocation): void {
  const modes = ['resolve', 'add-sibling', 'context', 'context-file'].filter(name =>
    invocation.has(name)
  )
  if (modes.length > 1)
    throw usageError(
      `--${modes[0]} and --${modes[1]} both say what is superseded; give one of them.`
    )
}

async function report(
  invocation: Invocation,
  terminal: Terminal,
  key: Uint8Array,
  value: Uint8Array,
  result: PutResult
): Promise<void> {
  if (invocation.switch('json')) {
    await terminal.print(
      printableJson(
        { key: keyText(key), bytes: value.length, ...result, context: toBase64Url(result.context) },
        2
      )
    )
    return
  }
  const hinted =
    result.hinted.length === 0 ? '' : `, ${result.hinted.length} of them for an owner that is away`
  terminal.note(
    `stored ${keyText(key)}: ${counted(value.length, 'byte')} on ${counted(result.acknowledged.length, 'peer')}${hinted}`
  )
  if (!result.durable) terminal.note(notDurable)
  if (result.siblings > 1)
    terminal.note(`it has ${result.siblings} concurrent values now; see them with \`dynamesh get\``)
}
