/** The pieces of Markdown that the generated parts of the reference are made of. */

export const code = (text: string): string => `\`${text}\``

export const fenced = (language: string, text: string): string =>
  `\`\`\`${language}\n${text}\n\`\`\``

/** Joins headings, paragraphs and tables, and leaves out the empty ones. */
export const paragraphs = (parts: readonly string[]): string =>
  parts.filter(part => part !== '').join('\n\n')

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map(cell => oneLine(cell).replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n')
}

export const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim()

/** A type as it would be written on one line, however the formatter has broken it. */
export const typeOnOneLine = (text: string): string =>
  oneLine(
    text
      .replace(/<\n\s*/g, '<')
      .replace(/\n\s*>/g, '>')
      .replace(/\n\s*(?=readonly )/g, '; ')
  ).replaceAll('{;', '{')
