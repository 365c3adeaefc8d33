/**
 * The parts of the manual that are made from the sources. A page marks each with
 * `<!-- generated: NAME ARGUMENTS -->` and `<!-- end -->`, and what stands outside these marks is
 * written by hand.
 */
import { projectFiles } from '../../setup/project.ts'
import { generatedParts } from '../../setup/readme-blocks.ts'
import {
  dataTypeSections,
  functionSections,
  methodSections,
  ownFunctionSections
} from './call-sections.ts'
import {
  commandSections,
  commandsTable,
  exitCodesTable,
  sharedFlagsTable
} from './command-sections.ts'
import { errorSections } from './error-sections.ts'
import { limitSections } from './limit-tables.ts'
import { eventsTable, fieldsTable, optionsTable, requestOptionsTable } from './option-tables.ts'

export const referencePages: readonly string[] = projectFiles('docs/reference/**/*.md')

const parts: Readonly<Record<string, (type: string, receiver: string) => string>> = {
  functions: () => functionSections('entry/nodejs', 'entry/browser-split'),
  hooks: () => functionSections('entry/react'),
  yjs: () => functionSections('entry/yjs', 'entry/yjs-react'),
  files: () => functionSections('entry/files', 'entry/files-react', 'entry/files-server'),
  session: () => functionSections('entry/session', 'entry/session-react', 'entry/session-server'),
  server: () => ownFunctionSections('entry/server', 'entry/nodejs'),
  teams: () => functionSections('entry/teams', 'entry/teams-react', 'entry/teams-server'),
  groups: () =>
    functionSections(
      'entry/groups',
      'entry/groups-people',
      'entry/groups-files',
      'entry/groups-history',
      'entry/groups-notifications',
      'entry/groups-service-worker',
      'entry/groups-react'
    ),
  dialogs: () => functionSections('entry/groups-dialogs'),
  rendered: () => functionSections('entry/rendered'),
  agree: () => functionSections('entry/agree'),
  actions: () => functionSections('entry/actions'),
  derive: () => functionSections('entry/derive'),
  indexes: () => functionSections('entry/indexes', 'entry/indexes-react'),
  order: () => functionSections('entry/order'),
  'better-auth': () => functionSections('entry/better-auth'),
  tanstack: () => functionSections('entry/tanstack'),
  http: () => functionSections('entry/http'),
  relay: () => functionSections('entry/relay', 'entry/relay-cloudflare'),
  testing: () => functionSections('entry/testing'),
  core: () => ownFunctionSections('entry/core', 'entry/nodejs'),
  inspect: () => functionSections('entry/inspect'),
  conformance: () => functionSections('entry/conformance'),
  'data-types': dataTypeSections,
  methods: (type, receiver) => methodSections(type, receiver, 'all'),
  'own-methods': (type, receiver) => methodSections(type, receiver, 'own'),
  fields: fieldsTable,
  options: optionsTable,
  'request-options': requestOptionsTable,
  events: eventsTable,
  errors: errorSections,
  limits: limitSections,

  'command-list': commandsTable,
  'shared-flags': sharedFlagsTable,
  'exit-codes': exitCodesTable,
  commands: commandSections
}

/** The text of a page, with its generated parts as the sources have them now. */
export function regenerated(page: string): string {
  return page.replace(generatedParts, (_, words: string) => {
    const [name = '', type = '', receiver = ''] = words.split(' ')
    const part = parts[name]
    if (part === undefined)
      throw new Error(
        `there is no generated part ${name}; there are ${Object.keys(parts).join(', ')}`
      )
    return `<!-- generated: ${words} -->\n\n${part(type, receiver)}\n\n<!-- end -->`
  })
}
