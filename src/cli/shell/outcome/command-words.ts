/**
 * Rewrites the library's messages for the command line. The library speaks of options and calls,
 * such as `timeoutMs`, but the user of a terminal needs flags and commands, such as `--timeout`.
 *
 * The rewriting matches a message's text, and not the fields of an error, because warnings pass
 * through it too, and they have only a text. `test/nodejs/cli/error-words.test.ts` checks it
 * against the library's real errors.
 */

/** An error about options begins with the name of the call, such as `peer options: `. */
const CALL_NAME = /^(\w+ options|join): /

/** The flag of each option of a peer or of a request that a command can set. */
const FLAGS: ReadonlyMap<string, string> = new Map([
  ['announce', '--announce'],
  ['cluster', '--cluster'],
  ['join', '--join'],
  ['listen', '--host'],
  ['partitions', '--partitions'],
  ['r', '--r'],
  ['replicas', '--replicas'],
  ['requestId', '--request-id'],
  ['storage', '--data'],
  ['timeoutMs', '--timeout'],
  ['w', '--w'],
  ['weight', '--weight'],
  ['zone', '--zone']
])

/** Semicolons separate the problems of options, and each problem begins with its option's name. */
const OPTION_OF_PROBLEM = /(?<=^|; )\w+(?= (?:must|has no)\b)/g

/**
 * The library's advice, and the advice that replaces it, in the order of replacement. A short
 * phrase is a pattern, so that it matches only whole words.
 */
const ADVICE: readonly (readonly [ofLibrary: string | RegExp, ofCommandLine: string])[] = [
  ['(option secret)', '(--secret-file FILE, or DYNAMESH_SECRET)'],
  [/\boption secret\b/g, '--secret-file FILE or DYNAMESH_SECRET'],
  [/\bopen: true\b/g, '--open'],
  [/\bwith a smaller ([rw])\b/g, 'with a smaller --$1'],
  ['a longer timeoutMs', 'a longer --timeout'],
  ['with details.requestId', 'with --request-id'],
  ['raise keysMax (--keys-max)', 'raise --keys-max of "dynamesh start"'],
  ['raise keysMax', 'raise --keys-max of "dynamesh start"'],
  ['. If storageBytesMax is set, raise it', ', or start more peers'],
  [' details.values holds what came.', ''],
  [
    'members() shows who is away; evict who will not come back.',
    '"dynamesh members" shows who is away, and "dynamesh evict" takes out who will not come back.'
  ],
  [
    'details.values holds the first of them: merge these, write the result with details.context, and read again.',
    '--json prints the first of them (values, in base64url): merge these, write the result with --context (context), and read again.'
  ],
  [
    'Read it, merge the values (details.values) and write with the context (details.context).',
    'See them with "dynamesh get KEY --all", and write the merged value with "dynamesh put KEY --resolve".'
  ],
  [
    'Show that it is loading, and try again. Or put without a context, which writes beside whatever is there (with w: 1 where only this peer is left).',
    'Try again when they are back. Or write beside whatever is there with "dynamesh put KEY --add-sibling" (and --w 1 where only this peer is left).'
  ],
  [
    'Read the key first, or pass { force: true } to delete what this peer can see now.',
    'Try again when the owners of the key can be reached.'
  ],
  ['Create a new one to go on.', '"dynamesh start" starts it again.'],
  ['Use another folder or database name.', 'Use another folder with --data.'],
  ['See the list of members.', '"dynamesh members" lists them.'],
  ['It leaves for good by `leave`.', '"dynamesh leave" lets it leave for good.'],
  ['Evicted by force', 'Evicted with --force']
]

/** Rewrites `message` in terms of flags and commands. The rest of the message is unchanged. */
export function commandWords(message: string): string {
  let text = message.replace(CALL_NAME, '')
  for (const [ofLibrary, ofCommandLine] of ADVICE) text = text.replaceAll(ofLibrary, ofCommandLine)
  return text.replace(OPTION_OF_PROBLEM, option => FLAGS.get(option) ?? option)
}
