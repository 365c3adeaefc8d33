/** `dynamesh import`: takes entries from a file of CSV or JSON. */
import { createWriteStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { printable, printableJson } from '../../store/support/escape.ts'
import { withAccess } from '../access/open-access.ts'
import { bulkFlags, bulkOptions } from '../data/entries/current-items.ts'
import { ErasedUsers } from '../data/entries/erased-users.ts'
import { HookedWrites, hookFlags } from '../data/entries/hooked-writes.ts'
import { KeyFormats } from '../data/entries/key-formats.ts'
import { selectionFlags, selectionOf } from '../data/entries/selection.ts'
import { mustNameTeamRightly } from '../data/entries/team-names.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { modelFlags, modelOf } from '../data/model/load-model.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { notDurable } from '../shell/report/not-durable.ts'
import { bytesOf } from '../shell/terminal/backup-file.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'
import { namedPath, reason } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { CheckedWrites } from '../transfer/checked-writes.ts'
import { importChoicesOf, importFlags } from '../transfer/choices.ts'
import { ImportFile } from '../transfer/import-file.ts'
import { checkFile, writeFile, type ImportContext, type Pass } from '../transfer/importer.ts'
import { KnownTeams } from '../transfer/known-teams.ts'
import { withTemporaryFile } from '../transfer/temporary-file.ts'
import { fieldsOf } from '../transfer/values/field.ts'

export const importCommand: Command = {
  name: 'import',
  summary: 'Add or edit entries from a file of CSV or JSON.',
  description: [
    'FILE has CSV with a header, JSON lines or a JSON array, and may be compressed with gzip; - is standard input. A record is one that `dynamesh export` has written, or a plain row like {"id":"milk","title":"Milk"} for the list that the flags name. Entries need --model.',
    'All of the file is checked before anything is written, and up to ten bad records are named with their lines. The command asks before it changes an entry that exists or runs a hook, and deletes none. After a crash, run it again: nothing counts twice.',
    'With a flag that selects data, the records of other data are left out. The list of a team that does not exist is refused, unless you add --any-team.',
    'An id may occur only once in a file. With --new-ids, importing the same file again adds nothing, but a row that you have edited or moved becomes a new entry.',
    'A column goes into the field of its name, where "Due date", due_date and dueDate are the same. A field that a row leaves out keeps its value. In a new entry it gets its default, but a missing number() is refused.',
    'Each value gets the type of its field. An empty cell gives the default, except in a field of number(). There it is refused, and so is a null in a field that cannot be null.',
    'A number or a date that can be read in two ways, like 1.250 or 01/02/2027, is refused, unless another cell of its column or a flag tells which. A number like 4.00638E+12, whose last digits Excel has lost, is refused unless you pass --round. Format such a column as text when you open the file in Excel.',
    "A column has dates if the schema demands them, or with --type COLUMN=date. A text field then gets 2027-02-01 or 2027-02-01T09:30:00.000Z, and a number field gets milliseconds since 1970. A time without an offset needs --time-zone, and a day begins in that zone or else in UTC. A year of two digits and a spreadsheet's day number are refused.",
    'A file is in UTF-8, unless --encoding names another encoding. It may have a byte order mark, any line ends, and empty rows. The header of CSV must be among its first 100 lines. A cell may have a quote inside, as in 5" pipe. A cell that begins with a quote and does not end with one is refused. So are a row with too few or too many cells, and a last row called Total. An empty file is refused, unless its name or --format json says that it has JSON lines.',
    'The conflicts of an exported entry come back with it. An import adds them to those that the entry has, and a field whose value it changes loses its earlier ones. An entry that was exported with issues comes back although it breaks its schema.',
    'An import brings no deleted file back, so use `dynamesh undo` for entries with files.'
  ],
  arguments: [{ name: 'FILE', required: true }],
  flags: {
    ...selectionFlags,
    ...importFlags,
    'any-team': { kind: 'switch', help: 'Also fill the lists of teams that do not exist yet.' },
    'dry-run': { kind: 'switch', help: 'Check the file and count the changes, but write nothing.' },
    ...hookFlags,
    ...confirmFlags,
    ...modelFlags,
    ...bulkFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh import tasks.jsonl --model model.ts --data data', 'what export has written'],
    [
      'dynamesh import tasks.csv --team firm --collection tasks --new-ids --model model.ts',
      'a spreadsheet'
    ],
    [
      'dynamesh import rows.json --list news --rename name=title --skip-unknown --model model.ts',
      'the rows of a database'
    ]
  ],
  run: async (invocation, terminal) => {
    const typed = invocation.argument('FILE') ?? ''
    const name = typed === '-' ? 'Standard input' : typed
    const choices = importChoicesOf(invocation)
    const isForAnyTeam = invocation.switch('any-team')
    const model = await modelOf(invocation, terminal)
    const selection = selectionOf(invocation, model)
    await withAccess(invocation, terminal, async access => {
      if (!isForAnyTeam)
        await mustNameTeamRightly(
          access,
          invocation,
          'If you will found the team later, add --any-team.'
        )
      const formats = new KeyFormats(model, await access.status())
      const rules = {
        list: selection?.list,
        idField: choices.id ?? 'id',
        fieldOf: fieldsOf(model),
        isDefined: model?.isDefined === true,
        listAdvice: model?.scopeAdviceFor(selection?.list ?? ''),
        formatOf: (key: Uint8Array) => formats.of(key)
      }
      const options = bulkOptions(invocation, terminal)
      const signal = terminal.interrupted
      const erased = new ErasedUsers(access, options)
      const teams = model && !isForAnyTeam ? new KnownTeams(access, model) : undefined
      const importing = { access, options, terminal, formats, selection, erased, teams, name }
      await using checked = invocation.switch('dry-run') ? undefined : await CheckedWrites.open()
      await withFile(typed, terminal, path =>
        checkAndWrite(invocation, {
          ...importing,
          checked,
          fillsDefaults: choices.fillsDefaults,
          hooked: new HookedWrites(),
          file: new ImportFile({ path, name, rules, choices, signal })
        })
      )
    })
    return exitCode.ok
  }
}

/** Checks the whole file, asks before it changes entries or runs hooks, writes, and reports. */
async function checkAndWrite(invocation: Invocation, importing: ImportContext): Promise<void> {
  const { access, options, terminal, selection, name } = importing
  const isDry = invocation.switch('dry-run')
  const isJson = invocation.switch('json')
  let pass = await checkFile(importing)
  const { added, changed, unchanged, leftOut, ofErasedUsers } = pass.counts
  const selectedRecords = added + changed + unchanged + ofErasedUsers
  if (selection !== undefined && selectedRecords === 0 && leftOut > 0)
    throw new StoreError('ERR_NOT_FOUND', `${name} has no record of ${selection.text}.`)
  if (selectedRecords + leftOut === 0) {
    await importing.file.mustNotBeEmpty()
    terminal.note(`warning: ${name} has no records`)
  }
  const { warnings } = importing.file
  if (!isJson) for (const warning of warnings) terminal.note(`warning: ${printable(warning)}`)
  // The examples of changes are shown in a dry run, and before the user is asked to confirm them.
  const isAsked = !invocation.switch('yes') && (!isJson || terminal.stdinIsTerminal)
  const showsExamples = isDry ? !isJson : isAsked
  if (changed > 0 && showsExamples) terminal.note(pass.examples.join('\n'))
  if (!isDry) {
    const warning = await importing.hooked.warning(invocation, access, options)
    const question = changed > 0 ? `Change ${counted(changed, 'entry', 'entries')}?` : 'Import?'
    if (changed > 0 || warning !== '') await confirm(invocation, terminal, warning + question)
    if (added + changed > 0) pass = await writeFile(importing, pass.counts)
  }
  await report(invocation, importing, pass)
}

async function report(
  invocation: Invocation,
  { terminal, file: { warnings } }: ImportContext,
  { counts, durable }: Pass
): Promise<void> {
  const isDry = invocation.switch('dry-run')
  const isJson = invocation.switch('json')
  const { leftOut, ofErasedUsers } = counts
  const done = isDry
    ? `${counts.added} to add, ${counts.changed} to change`
    : `${counts.added} added, ${counts.changed} changed`
  const notes = [
    leftOut > 0 ? `, ${leftOut} left out` : '',
    ofErasedUsers > 0 ? `, ${ofErasedUsers} of erased users or entries left out` : ''
  ]
  await terminal.print(
    isJson
      ? printableJson({ done: !isDry, ...counts, ...(warnings.length > 0 && { warnings }) })
      : `${done}, ${counts.unchanged} unchanged${notes.join('')}`
  )
  if (!durable) terminal.note(notDurable)
}

/**
 * Calls `use` with the path of a regular file. An import may read its file twice, to check it and
 * then to write it. A pipe can be read only once, so its bytes are saved in a temporary file.
 */
async function withFile(
  name: string,
  terminal: Terminal,
  use: (file: string) => Promise<void>
): Promise<void> {
  const path = name === '-' ? undefined : namedPath(terminal, name)
  try {
    if (path !== undefined && (await stat(path)).isFile()) return await use(path)
    await withTemporaryFile(async copy => {
      await pipeline(path === undefined ? terminal.stdin : bytesOf(path), createWriteStream(copy), {
        signal: terminal.interrupted
      })
      await use(copy)
    })
  } catch (cause) {
    const isOfFileSystem = !isStoreError(cause) && 'code' in Object(cause)
    if (!isOfFileSystem) throw cause
    throw new StoreError('ERR_IO', `${name} cannot be read: ${reason(cause)}.`, { cause })
  }
}
