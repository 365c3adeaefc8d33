/**
 * A section for each error code, under its class: what it means, what to do, and whether a retry
 * can help.
 */
import { errorCodes } from '../../../src/dynamo/core/errors.ts'
import { meaningOf, nameOf, ownMembersOf, requiredTagOf } from './declarations.ts'
import { paragraphs } from './markdown.ts'

export function errorSections(): string {
  const errors = errorCodes()
  const classes = [...new Set(errors.map(error => error.class))]
  return paragraphs(
    classes.flatMap(name => [
      `## ${name}`,
      ...errors.filter(error => error.class === name).flatMap(errorSection)
    ])
  )
}

function errorSection({
  code,
  retryable
}: {
  readonly code: string
  readonly retryable: boolean
}): readonly string[] {
  const declaration = ownMembersOf('ErrorTable').find(member => nameOf(member) === code)
  if (declaration === undefined) throw new Error(`${code} is not in src/dynamo/core/error-table.ts`)
  return [
    `### ${code}`,
    `${meaningOf(declaration)}${retryable ? ' *Retryable.*' : ''}`,
    `**Remedy:** ${requiredTagOf(declaration, 'remedy')}`
  ]
}
