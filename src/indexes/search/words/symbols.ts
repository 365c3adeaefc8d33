/** The keys of symbols and emoji, each of which is a word by itself. Texts and queries are folded. */
import { symbols } from './characters.ts'

const joiner = '\u200d'
const flag = '[\\u{1f1e6}-\\u{1f1ff}]{2}'
const tag = '[\\u{e0020}-\\u{e007f}]'
const symbol = new RegExp(`${flag}|[${symbols}](?:${joiner}[${symbols}]|${tag}){0,8}`, 'gu')

export const prefixesOfSymbols = (query: string): readonly string[] => query.match(symbol) ?? []

/** An emoji that is joined of several is also found by each of them, as 🧑‍🚀 is by 🚀. */
export const keysOfSymbols = (text: string): readonly string[] =>
  prefixesOfSymbols(text).flatMap(each => [each, ...each.split(joiner).slice(1)])
