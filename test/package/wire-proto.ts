/** Generates part of `wire.proto` from the message table and its comments. */
import { messages, parts } from '../../src/dynamo/protocol/wire/messages.ts'
import { readText } from '../setup/project.ts'

export const protoFile = 'src/dynamo/protocol/wire/wire.proto'
const [start, end] = ['// Made from messages.ts by `npm run tables`: from here …', '// … to here.']

interface DescribedField {
  readonly number: number
  readonly proto: string
}

/** The file with its generated part updated from the message table. */
export function withMessages(text: string): string {
  const [before, rest] = text.split(`${start}\n`)
  const [, after] = (rest ?? '').split(`${end}\n`)
  return `${before}${start}\n${described()}${end}\n${after}`
}

function described(): string {
  const comments = commentsOf('src/dynamo/protocol/wire/messages.ts')
  const types = Object.entries(messages).map(([type, { number, fields }]) => ({
    type,
    number,
    fields
  }))
  const oneof = types
    .map(({ type, number }) => `    ${pascal(type)} ${snake(type)} = ${number};\n`)
    .join('')
  return [
    ...Object.entries(parts).map(([name, fields]) => block(name, name, fields, comments)),
    ...types.map(({ type, fields }) => block(pascal(type), type, fields, comments)),
    `message Message {\n  oneof body {\n${oneof}  }\n}\n`
  ].join('\n')
}

function block(
  name: string,
  key: string,
  fields: Readonly<Record<string, DescribedField>>,
  comments: ReadonlyMap<string, string>
): string {
  const lines = Object.entries(fields).map(([field, { proto, number }]) => {
    const comment = comments.get(`${key}.${field}`)
    return `${comment === undefined ? '' : commentLines(comment, '  ')}  ${proto} ${snake(field)} = ${number};\n`
  })
  return `${commentLines(comments.get(key) ?? '', '')}message ${name} {\n${lines.join('')}}\n`
}

/** Comments of a table, by entry and by `entry.field`. */
function commentsOf(file: string): ReadonlyMap<string, string> {
  const comments = new Map<string, string>()
  let entry = ''
  for (const [, comment = '', indent = '', name = ''] of readText(file).matchAll(
    /(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\n)?^( {2,6})'?([\w-]+)'?: /gm
  )) {
    const text = comment.replaceAll(/\s*\n\s*\*\s*/g, ' ').trim()
    const isEntry = indent.length === 2 && file.endsWith('messages.ts')
    if (isEntry) entry = name
    if (text !== '') comments.set(isEntry ? name : `${entry}.${name}`, text)
  }
  return comments
}

function commentLines(text: string, indent: string): string {
  const lines: string[] = []
  for (const word of text.split(' ').filter(word => word !== '')) {
    const last = lines.at(-1)
    if (last !== undefined && last.length + word.length < 100)
      lines[lines.length - 1] = `${last} ${word}`
    else lines.push(`${indent}// ${word}`)
  }
  return lines.map(line => `${line}\n`).join('')
}

function pascal(name: string): string {
  return name.replaceAll(/(?:^|-)(\w)/g, (_, letter: string) => letter.toUpperCase())
}

function snake(name: string): string {
  return name.replaceAll('-', '_').replaceAll(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}
