/**
 * Renders the plan of `dynamesh undo`, which is what it would change: as text for people, and as
 * JSON for programs.
 */
import { counted } from '../../../dynamo/core/text/counted.ts'
import { keyText, printable, printableJson } from '../../../store/support/escape.ts'
import { differenceText, jsonOf } from '../../data/entries/difference.ts'
import type { Change, Plan, Planning } from './plan.ts'

const linesPerKindMax = 20
const marks = { 'bring back': '+', change: '~', delete: '-' } as const
const kinds = ['bring back', 'change', 'delete'] as const

const ofKind = ({ changes }: Plan, kind: Change['kind']): readonly Change[] =>
  changes.filter(change => change.kind === kind)

export function planText(plan: Plan, { saved, files }: Planning, showsAll: boolean): string {
  const lines = kinds.flatMap(kind => {
    const all = ofKind(plan, kind)
    const shown = showsAll ? all : all.slice(0, linesPerKindMax)
    const rest = all.length - shown.length
    return [
      ...shown.map(
        ({ key, before, after }) =>
          `${marks[kind]} ${keyText(key)}  ${differenceText(before, after)}`
      ),
      ...(rest > 0 ? [`${marks[kind]} and ${rest} more, which --dry-run shows`] : [])
    ]
  })
  const counts = kinds.map(kind => `${ofKind(plan, kind).length} to ${kind}`)
  const notes: readonly (readonly [count: number, thing: string, text: string])[] = [
    [files.coming.size, 'file', 'to bring back'],
    [
      files.missing.size,
      'file',
      'not found, and left alone; --uploads and --saved-uploads name the folders'
    ],
    [plan.documentsLeft, 'shared document', 'left alone, since only a deleted one comes back'],
    [plan.erased, 'value', 'of erased users or entries left out'],
    [files.erased.size, 'file', 'of erased users left out']
  ]
  const { name, members = [] } = plan.team ?? {}
  return [
    ...(name === undefined ? [] : [`+ the deleted team ${printableJson(name)}`]),
    ...members.map(
      ({ user, role }) => `+ its member ${printableJson(user)}, as ${printable(role)}`
    ),
    ...lines,
    `Back to ${new Date(saved.takenAtMs).toISOString()}: ${counts.join(', ')}, ${plan.unchanged} unchanged`,
    ...notes.flatMap(([count, thing, text]) =>
      count > 0 ? `${counted(count, thing)} ${text}` : []
    )
  ].join('\n')
}

const plain = (value: unknown): unknown =>
  value === undefined ? undefined : JSON.parse(jsonOf(value) ?? 'null')

export function planJson(plan: Plan, { saved, files }: Planning): object {
  const [broughtBack, changed, deleted] = kinds.map(kind => ofKind(plan, kind).length)
  return {
    takenAt: new Date(saved.takenAtMs).toISOString(),
    broughtBack,
    changed,
    deleted,
    unchanged: plan.unchanged,
    documentsLeft: plan.documentsLeft,
    ofErasedUsers: plan.erased + files.erased.size,
    team: plan.team && { name: plan.team.name, members: plan.team.members },
    files: files.coming.size,
    filesNotFound: [...files.missing],
    changes: plan.changes.map(({ key, kind, before, after }) => ({
      key: keyText(key),
      kind,
      before: plain(before),
      after: plain(after)
    }))
  }
}
