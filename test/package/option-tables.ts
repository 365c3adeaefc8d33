/**
 * Tables of the options, events and errors, made from the types and docstrings of the sources: what `src/store/README.md` shows between its
 * markers.
 */
import ts from 'typescript'
import { errorCodes } from '../../src/core/errors.ts'
import { projectFiles, readText } from '../setup/project.ts'

export const optionsPage = 'src/store/README.md'

/** The page with all its tables as the sources have them now. */
export function withTables(page: string): string {
  return page.replace(/(<!-- table: ([\w ]+) -->\n)[\s\S]*?(<!-- end -->)/g, (_, begin: string, name: string, end: string) => {
    const table = tables[name]
    if (table === undefined) throw new Error(`there is no table ${JSON.stringify(name)}; there are ${Object.keys(tables).join(', ')}`)
    return `${begin}\n${table()}\n\n${end}`
  })
}

const tables: Readonly<Record<string, () => string>> = {
  'options of createPeer': () =>
    tableOf(
      ['option', 'default', 'means'],
      membersOf('PeerOptions').map(({ name, byDefault, text }) => [`\`${name}\``, byDefault, text])
    ),
  'options of requests': () =>
    tableOf(
      ['option', 'of', 'default', 'means'],
      (
        [
          ['RequestOptions', 'all'],
          ['GetOptions', '`get`, `range`, `update`'],
          ['RangeOptions', '`range`, `watchRange`'],
          ['WriteOptions', '`put`, `update`, `delete`'],
          ['PutOptions', '`put`, `update`'],
          ['DeleteOptions', '`delete`']
        ] as const
      ).flatMap(([type, calls]) => membersOf(type).map(({ name, byDefault, text }) => [`\`${name}\``, calls, byDefault, text]))
    ),
  events: () =>
    tableOf(
      ['event', '`detail`', 'means'],
      membersOf('PeerEvents').map(({ name, type, text }) => [`\`${name}\``, `\`${type}\``, text])
    ),
  errors: () => {
    const codes = errorCodes()
    const listed = (name: string, retryable: boolean): string =>
      codes.flatMap(each => (each.class === name && each.retryable === retryable ? [`\`${each.code}\``] : [])).join(' ') || '-'
    return tableOf(
      ['class', 'the same call can succeed later', 'it cannot'],
      [...new Set(codes.map(each => each.class))].map(name => [`\`${name}\``, listed(name, true), listed(name, false)])
    )
  }
}

interface Member {
  readonly name: string
  readonly type: string
  readonly byDefault: string
  readonly text: string
}

/** The members of an interface of the public types. */
function membersOf(name: string): readonly Member[] {
  const source = ts.createSourceFile('api.ts', projectFiles('src/store/api/*.ts').map(readText).join('\n'), ts.ScriptTarget.Latest, true)
  const found = source.statements.find(each => ts.isInterfaceDeclaration(each) && each.name.text === name) as
    | ts.InterfaceDeclaration
    | undefined
  if (found === undefined) throw new Error(`src/store/api has no interface ${name}`)
  return found.members.filter(ts.isPropertySignature).map(member => {
    const byDefault = ts.getJSDocTags(member).find(({ tagName }) => tagName.text === 'default')
    return {
      name: ts.isStringLiteral(member.name) ? member.name.text : member.name.getText(source),
      type: oneLine(member.type?.getText(source) ?? '').replace(/\breadonly /g, ''),
      byDefault: byDefault === undefined ? (member.questionToken === undefined ? 'required' : 'none') : commentOf(byDefault.comment),
      text: ts
        .getJSDocCommentsAndTags(member)
        .filter(ts.isJSDoc)
        .map(({ comment }) => commentOf(comment))
        .join(' ')
    }
  })
}

function commentOf(comment: string | ts.NodeArray<ts.JSDocComment> | undefined): string {
  return oneLine(ts.getTextOfJSDocComment(comment) ?? '').replace(/\{@link ([^}]+)\}/g, '`$1`')
}

function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ').trim()
}

function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n')
}
