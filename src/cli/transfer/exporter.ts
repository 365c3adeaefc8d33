/**
 * The work of `dynamesh export`: reads the selected entries, and writes them as JSON lines or as a
 * CSV table.
 */
import { documentOf } from '../../dynamo/core/document-log.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { GetOptions } from '../../store/api/requests.ts'
import { keyText, printable, printableJson } from '../../store/support/escape.ts'
import type { Access } from '../access/access.ts'
import { currentItems, currentKeys, type Current } from '../data/entries/current-items.ts'
import { valuesOf } from '../data/entries/entry-format.ts'
import type { KeyFormats } from '../data/entries/key-formats.ts'
import { isSelected, selectedLists, someKeyOf, type Selection } from '../data/entries/selection.ts'
import { save, type Write } from '../shell/terminal/saved-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import type { Table } from './csv/table.ts'
import { exportedRecord, type ExportedRecord } from './records.ts'
import { withTemporaryFile } from './temporary-file.ts'

interface Exporting {
  readonly items: AsyncIterable<Current>
  readonly formats: KeyFormats
  readonly selection: Selection
  readonly terminal: Pick<Terminal, 'redraw' | 'note'>
  readonly signal: AbortSignal
}

interface ExportCounts {
  readonly entries: number
  /** How many of the entries were exported as their stored bytes, and not as decoded values. */
  readonly asBytes: number
  /** The number of entries that a table could not hold, if there are any. */
  readonly leftOut?: number
}

const charactersPerWrite = 65_536
/** The most warnings of one kind that name an entry. */
const namedMax = 10

export async function* itemsOf(
  access: Access,
  selection: Selection,
  options: GetOptions,
  { interrupted }: Terminal
): AsyncIterable<Current> {
  for await (const list of selectedLists(access, selection, interrupted)) {
    // A list may be the edit log of a shared document. If the document's own key is in no list, it
    // is exported here, before its log.
    const document = documentOf(someKeyOf(list))
    if (document !== undefined && partsOf(document) === undefined)
      yield* currentKeys(access, [document], options)
    yield* currentItems(access, list, options)
  }
}

export async function writeLines(
  { items, formats, selection, terminal }: Exporting,
  write: Write,
  lineOf: (record: ExportedRecord) => string | undefined = printableJson
): Promise<ExportCounts> {
  let text = ''
  let entries = 0
  let asBytes = 0
  let undecoded = 0
  let leftOut = 0
  try {
    for await (const { key, siblings } of items) {
      if (valuesOf(siblings).length === 0 || !isSelected(selection, key)) continue
      const format = formats.of(key)
      const record = exportedRecord(key, siblings, format)
      const line = lineOf(record)
      if (line === undefined) {
        if (++leftOut <= namedMax) terminal.note(`warning: ${keyText(key)} is left out`)
        continue
      }
      text += `${line}\n`
      entries++
      if (record.kind === 'bytes') asBytes++
      if (record.kind === 'bytes' && format !== undefined && ++undecoded <= namedMax)
        terminal.note(`warning: ${keyText(key)} goes out as its stored bytes`)
      if (text.length < charactersPerWrite) continue
      terminal.redraw(`exporting: ${entries} entries`)
      await write(Buffer.from(text))
      text = ''
    }
  } finally {
    terminal.redraw('')
  }
  // Nothing was found. If the app's model does not know the list either, the user has probably
  // mistyped its name, so that is an error and not an empty export.
  if (entries + leftOut === 0 && formats.optionsOf(selection.list ?? '') === undefined)
    throw new StoreError('ERR_NOT_FOUND', `There is no entry of ${selection.text}.`)
  await write(Buffer.from(text))
  return { entries, asBytes, ...(leftOut > 0 && { leftOut }) }
}

/**
 * Writes CSV in two passes: the entries go to a temporary file, from which `table` then makes the
 * text. `reader` says who gets that text: a `'spreadsheet'` opens a saved file, a `'program'` reads
 * the standard output, and a `'person'` at a terminal gets only printable characters.
 */
export function writeTable(
  exporting: Exporting,
  table: Table,
  reader: 'spreadsheet' | 'program' | 'person',
  write: Write
): Promise<ExportCounts> {
  return withTemporaryFile(async file => {
    const counts = await save(file, writeTemporary =>
      writeLines(exporting, writeTemporary, record => table.lineOf(record))
    )
    // Without a byte order mark, Excel takes UTF-8 for the encoding of its system.
    if (reader === 'spreadsheet') await write(Buffer.from('\uFEFF'))
    for await (const text of table.chunks(file)) {
      if (exporting.signal.aborted) throw new StoreError('ERR_ABORTED', 'Interrupted.')
      await write(
        Buffer.from(reader === 'person' ? text.split('\r\n').map(printable).join('\n') : text)
      )
    }
    if (table.warning !== undefined) exporting.terminal.note(`warning: ${printable(table.warning)}`)
    return counts
  })
}
