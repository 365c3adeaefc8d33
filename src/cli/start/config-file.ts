/**
 * `dynamesh start --config FILE`: the flags of the command as fields of a JSON object, `--ws-port`
 * as `wsPort`. All that is wrong with the fields is reported at once, each with file, line, column
 * and field.
 */
import type { Node } from 'jsonc-parser'
import { suggestion } from '../../dynamo/core/text/did-you-mean.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { parseFlagText } from '../shell/invocation/arguments.ts'
import type { Flag, Flags, FlagValue } from '../shell/invocation/command.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readTextFile } from '../shell/terminal/text-file.ts'
import { parseJsonSource, type Problem } from './config-syntax.ts'

/** Largest configuration file in bytes; a larger one is refused. */
const configBytesMax: number = 1024 * 1024
/** The most problems to report. A file with more than these is probably no configuration at all. */
const problemsMax = 32

/** Reads `file`; returns values by the names of `flags`. Throws `ERR_CONFIG` with all problems. */
export async function readConfigFile(
  terminal: Terminal,
  file: string,
  flags: Flags
): Promise<ReadonlyMap<string, FlagValue>> {
  const text = await readTextFile(terminal, file, configBytesMax, 'ERR_CONFIG')
  return configValues(file, text, flags)
}

/** The values in the configuration `text`. */
export function configValues(
  file: string,
  text: string,
  flags: Flags
): ReadonlyMap<string, FlagValue> {
  const root = parseJsonSource(text)
  if ('message' in root) throw configError(file, text, [root])
  if (root.type !== 'object')
    throw configError(file, text, [
      { offset: root.offset, message: `expected an object { … }, found ${describe(root)}` }
    ])
  const problems: Problem[] = []
  const values = new Map<string, FlagValue>()
  const fields = new Set<string>()
  for (const { offset, children: [key, node] = [] } of root.children ?? []) {
    if (node === undefined || problems.length === problemsMax) break
    const field = String(key?.value)
    const value = fields.has(field)
      ? { offset, message: `the field ${JSON.stringify(field)} is there twice` }
      : fieldValue(field, offset, node, flags)
    fields.add(field)
    if (isProblem(value)) problems.push(value)
    else values.set(flagName(field), value)
  }
  if (problems.length > 0) throw configError(file, text, problems)
  return values
}

function fieldValue(field: string, offset: number, node: Node, flags: Flags): FlagValue | Problem {
  const name = flagName(field)
  // The name is converted back, so that only the spelling `wsPort` is accepted, and not `ws-port`.
  const flag = Object.hasOwn(flags, name) && fieldName(name) === field ? flags[name] : undefined
  if (flag === undefined)
    return {
      offset,
      message: `there is no field ${JSON.stringify(field)}.${suggestion(field, Object.keys(flags).map(fieldName))}`
    }
  if (flag.kind === 'list') return listValue(field, node)
  if (flag.kind === 'switch')
    return node.type === 'boolean' ? node.value === true : wrongType(field, node, 'true or false')
  if (flag.takesAll === true && node.value === 'all') return 'all'
  if (flag.kind === 'integer')
    return node.type === 'number' ? parsed(field, node, flag) : wrongType(field, node, 'a number')
  return node.type === 'string' ? parsed(field, node, flag) : wrongType(field, node, 'a text')
}

function parsed(field: string, node: Node, flag: Flag): FlagValue | Problem {
  try {
    return parseFlagText(flag, `field ${field}`, String(node.value))
  } catch (error) {
    return { offset: node.offset, message: error instanceof Error ? error.message : String(error) }
  }
}

function listValue(field: string, node: Node): FlagValue | Problem {
  if (node.type !== 'array') return wrongType(field, node, 'a list [ … ] of texts')
  const texts: string[] = []
  for (const [index, item] of (node.children ?? []).entries()) {
    if (item.type !== 'string') return wrongType(`${field}[${index}]`, item, 'a text')
    texts.push(String(item.value))
  }
  return texts
}

function wrongType(field: string, node: Node, expected: string): Problem {
  return {
    offset: node.offset,
    message: `field ${field} takes ${expected}, found ${describe(node)}`
  }
}

function describe(node: Node): string {
  if (node.type === 'object') return 'an object'
  if (node.type === 'array') return 'a list'
  return node.type === 'string' ? 'a text' : String(node.value)
}

function isProblem(value: FlagValue | Problem): value is Problem {
  return typeof value === 'object' && 'message' in value
}

function configError(file: string, text: string, problems: readonly Problem[]): StoreError {
  const placed = problems.map(({ offset, message }) => {
    const before = text.slice(0, offset).split(/\r\n|[\r\n]/)
    return { line: before.length, column: (before.at(-1)?.length ?? 0) + 1, message }
  })
  const lines = placed.map(({ line, column, message }) => `${file}:${line}:${column}: ${message}`)
  return new StoreError('ERR_CONFIG', lines.join('; '), { details: { file, problems: placed } })
}

/** `wsPort` for `ws-port`. */
function fieldName(flag: string): string {
  return flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
}

/** `ws-port` for `wsPort`. */
function flagName(field: string): string {
  return field.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)
}
