/** `dynamesh watch`: follows the feed of a list, and prints each change. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { ChangesPage, ListItem } from '../../platforms/nodejs/control/list-pages.ts'
import { withAccess } from '../access/open-access.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags, listHelp } from '../shell/invocation/shared-flags.ts'
import { exitCode, interruptedCode } from '../shell/outcome/exit-code.ts'
import { itemJson, itemLines } from '../shell/report/item-lines.ts'
import { listArgument } from '../data/requests/request-options.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

export const watchCommand: Command = {
  name: 'watch',
  summary: 'Print a list or a collection, and then its changes.',
  description: [
    'Runs until Ctrl-C. A line that begins with + has the new value of an item, as `dynamesh list` prints it. One that begins with - names an item that was deleted. An item that changes often may skip values, and a value may come twice.',
    'With --json, each line is a page of the feed, with `changes`, `reset`, `isCurrent` and a `cursor` to go on from.',
    listHelp
  ],
  arguments: [{ name: 'LIST', required: true }],
  flags: {
    cursor: {
      kind: 'text',
      value: 'CURSOR',
      help: 'Only the changes after the page that had this cursor; `now` for those from now on.'
    },
    once: { kind: 'switch', help: 'End when all changes so far are printed.' },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh watch todos', 'the entries of a collection, and each change'],
    ['dynamesh watch chat:7 --cursor now', 'only what changes from now on'],
    ['dynamesh watch todos --json --once --cursor c1.AbC…', 'what has changed since an earlier run']
  ],
  run: async (invocation, terminal) => {
    const list = listArgument(invocation)
    const print = invocation.switch('json')
      ? jsonPrinter(terminal)
      : linePrinter(terminal, invocation.has('cursor'))
    return withAccess(invocation, terminal, async access => {
      try {
        for await (const page of access.changes(list, {
          cursor: invocation.text('cursor'),
          signal: terminal.interrupted
        })) {
          await print(page)
          if (page.isCurrent && invocation.switch('once')) return exitCode.ok
        }
      } catch (error) {
        // Ctrl-C is how this command ends, and no failure.
        if (!terminal.interrupted.aborted) throw error
      }
      if (terminal.interrupted.aborted) return interruptedCode(terminal.interrupted)
      throw new StoreError(
        'ERR_CLOSED',
        'The peer has stopped, so there are no more changes. Start it, and watch again.'
      )
    })
  }
}

type Printer = (page: ChangesPage) => Promise<void>

function jsonPrinter(terminal: Terminal): Printer {
  return ({ items, ...rest }) =>
    terminal.print(printableJson({ changes: items.map(itemJson), ...rest }))
}

/**
 * Prints the pages of the feed as lines. A page with `reset` begins the whole list again, and one
 * with `isCurrent` says that all changes so far have come. The first reset of a new watch is just
 * its start, and needs no note. `isResumed` is true if the reader has seen the list before, so that
 * even that reset is reported.
 */
function linePrinter(terminal: Terminal, isResumed: boolean): Printer {
  let hasBegun = isResumed
  let wasCurrent = false
  return async ({ items, reset, isCurrent }) => {
    if (reset && hasBegun)
      terminal.note('(the whole list follows; an item that is not in it was deleted)')
    for (const item of items) await terminal.print(changeLines(item))
    if (isCurrent && !wasCurrent) terminal.note('(up to date)')
    if (wasCurrent && !isCurrent && items.length === 0 && !reset)
      terminal.note('(waiting for an owner of the list)')
    hasBegun ||= reset
    // A page with items that is not current is the middle of a burst of changes. It leaves
    // `wasCurrent` as it is, or each burst would end with another "up to date".
    if (isCurrent || items.length === 0) wasCurrent = isCurrent
  }
}

function changeLines(item: ListItem): string {
  return item.siblings.some(({ value }) => value !== undefined)
    ? itemLines(item, '+ ')
    : `- ${keyText(item.item)}`
}
