/** `dynamesh export`: writes entries as JSON lines or CSV. */
import { stat } from 'node:fs/promises'
import { unlessMissing } from '../../adapters/filesystem/filesystem-error.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { printableJson } from '../../store/support/escape.ts'
import { withAccess } from '../access/open-access.ts'
import { bulkFlags, bulkOptions } from '../data/entries/current-items.ts'
import { KeyFormats } from '../data/entries/key-formats.ts'
import { selectionFlags, selectionOf } from '../data/entries/selection.ts'
import { mustNameTeamRightly } from '../data/entries/team-names.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { modelFlags, modelOf } from '../data/model/load-model.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import { save, type Write } from '../shell/terminal/saved-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { exportFlags, fileChoicesOf, type FileChoices } from '../transfer/choices.ts'
import { Table } from '../transfer/csv/table.ts'
import { itemsOf, writeLines, writeTable } from '../transfer/exporter.ts'
import { fieldsOf } from '../transfer/values/field.ts'

export const exportCommand: Command = {
  name: 'export',
  summary: 'Write the data of a collection, a team or a user as CSV or JSON.',
  description: [
    'One line for each entry, like {"list":"tasks","id":"milk","value":{"title":"Milk"}}, which `dynamesh import` takes. Without FILE, or with -, the lines go to standard output. FILE appears only when it is complete, and only you may read it.',
    'An entry with conflicts also has "conflicts": the losing values of each field, with their writers and times. With --model, one that breaks its schema has "issues".',
    'With --model, an entry is as the app reads it: upgraded, with all its fields, and decrypted. The export has the references of files, but not their bytes.',
    'Without --model, an entry is as `dynamesh list` shows it, and a field has the name that it is stored as.',
    'A value that is not an entry gets a "kind", and an import gives it back byte for byte. The kind json is for plain JSON, and text is for other text. The kind bytes is for shared documents, and for what the model cannot read or JSON cannot hold. Its value is an array with each concurrent value in base64.',
    'No entry stops an export. The command names the first ten entries that go out as bytes in spite of a model.',
    'Times go out as they are stored, so a time that was imported with --time-zone comes back in UTC. An expiry after the year 9999 is written as the end of that year.',
    'CSV has one collection, with a column for each field. A set, a map or an object is JSON in its cell. The format is that of RFC 4180, and a file begins with a byte order mark, by which Excel knows UTF-8. Where Excel writes 1,5, add --separator semicolon --decimal comma.',
    'Six more columns appear where they are needed, and an import reads them. _list has the list of each entry, and _id has the id if the entries have a field id. _value has an entry without fields, _conflicts and _issues have those as JSON, and _expiresAt says when an entry expires.',
    "A spreadsheet must not run a user's text as a formula (CSV injection). So a text that begins with =, +, -, @, a tab or a line break gets an apostrophe before it. So does a formula after a comma, a semicolon, a tab or a line break inside a text, because a spreadsheet may begin a cell there. `dynamesh import` takes these apostrophes off again."
  ],
  arguments: [{ name: 'FILE', required: false }],
  flags: {
    ...selectionFlags,
    ...exportFlags,
    ...confirmFlags,
    ...modelFlags,
    ...bulkFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh export tasks.jsonl --collection tasks --model model.ts --data data', 'into a file'],
    [
      'dynamesh export tasks.csv --format csv --team firm --collection tasks --model model.ts',
      'for a spreadsheet'
    ],
    [
      'dynamesh export ada.jsonl --user ada --model model.ts',
      'her private data and her own entries'
    ],
    ['dynamesh export --collection tasks | jq .value.title', 'into a program']
  ],
  run: async (invocation, terminal) => {
    const model = await modelOf(invocation, terminal)
    // Ada may have asked for her data under the GDPR, so her export must not lack her own entries in
    // teams. An import and an undo would change those teams' data, so they need the flag.
    const selection = selectionOf(invocation, model, { impliesOwnEntries: true })
    if (selection === undefined)
      throw usageError('Say what to export, with --list, --collection, --team or --user.')
    const name = invocation.argument('FILE') ?? '-'
    const csv = csvChoicesOf(invocation, name)
    const isNamedLikeTable = /\.[ct]sv$/i.test(name)
    if (isNamedLikeTable && !invocation.has('format') && !invocation.switch('json'))
      terminal.note(`warning: ${name} gets JSON lines. For a table, add --format csv.`)
    const table = csv && new Table({ list: selection.list, fieldOf: fieldsOf(model) }, csv)

    const file = name === '-' ? undefined : namedPath(terminal, name)
    const found = file === undefined ? undefined : await unlessMissing(stat(file))
    if (found?.isFile() === false) throw usageError(`${name} is no file. For a pipe, write -.`)
    if (found !== undefined) await confirm(invocation, terminal, `Replace ${name}?`)

    const counts = await withAccess(invocation, terminal, async access => {
      await mustNameTeamRightly(access, invocation)
      const formats = new KeyFormats(model, await access.status())
      const items = itemsOf(access, selection, bulkOptions(invocation, terminal), terminal)
      // Lines that scroll by show the progress themselves.
      const isScrolling = file === undefined && terminal.stdoutIsTerminal
      const status: Pick<Terminal, 'redraw' | 'note'> = {
        redraw: text => (isScrolling ? undefined : terminal.redraw(text)),
        note: text => (invocation.switch('json') ? undefined : terminal.note(text))
      }
      const exporting = {
        items,
        formats,
        selection,
        terminal: status,
        signal: terminal.interrupted
      }
      // `reader` says who will read a table. A file gets a byte order mark for Excel, and a person
      // at a terminal gets only printable text.
      const stdoutReader = isScrolling ? 'person' : 'program'
      const reader = file === undefined ? stdoutReader : 'spreadsheet'
      const copy = (write: Write) =>
        table === undefined
          ? writeLines(exporting, write)
          : writeTable(exporting, table, reader, write)
      if (file === undefined) terminal.makeOutputPrivate()
      return file === undefined ? copy(chunk => terminal.printBytes(chunk)) : save(file, copy)
    })

    const report = invocation.switch('json')
      ? printableJson({ file: file ?? name, ...counts })
      : reportText(counts)
    // Without a file, standard output has the entries, so the report goes to standard error.
    if (file === undefined) terminal.note(report)
    else await terminal.print(report)
    // A script must not take a table that lacks entries for the whole list.
    return counts.leftOut === undefined ? exitCode.ok : exitCode.usage
  }
}

function reportText(counts: Awaited<ReturnType<typeof writeLines>>): string {
  const asBytes = counts.asBytes > 0 ? `, ${counts.asBytes} of them as stored bytes` : ''
  const leftOut =
    counts.leftOut === undefined ? '' : `, and left out ${counts.leftOut} that only JSON can hold`
  return `exported ${counted(counts.entries, 'entry', 'entries')}${asBytes}${leftOut}`
}

/** Returns the options for CSV, or `undefined` if the format is JSON lines. */
function csvChoicesOf(invocation: Invocation, name: string): FileChoices | undefined {
  const choices = fileChoicesOf(invocation)
  const format = choices.format ?? 'json'
  if (format === 'json' && (choices.separator ?? choices.decimal) !== undefined)
    throw usageError('--separator and --decimal are for CSV. Add --format csv.')
  if (format === 'json') return undefined
  if (!invocation.has('list') && !invocation.has('collection'))
    throw usageError('A table holds one collection. Name it with --collection.')
  return { ...choices, separator: choices.separator ?? (/\.tsv$/i.test(name) ? '\t' : ',') }
}
