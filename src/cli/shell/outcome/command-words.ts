/**
 * Rewrites the store's messages for the command line: option names become flags and commands. The
 * rest of a message is unchanged.
 */

/** Options of a peer or a request that have a flag of another name. */
const FLAGS: Readonly<Record<string, string>> = {
  timeoutMs: 'timeout',
  requestId: 'request-id',
  listen: 'host',
  storage: 'data',
  secret: 'secret-file'
}

const NAMED =
  'cluster|partitions|replicas|r|w|weight|zone|announce|join|timeoutMs|requestId|listen|storage'

const PHRASES: readonly (readonly [ofPrograms: RegExp, ofCommands: string])[] = [
  [/^(\w+ options|join): /, ''],
  [/\(option secret\)/g, '(--secret-file FILE, or DYNAMESH_SECRET)'],
  [/\boption secret\b/g, '--secret-file FILE or DYNAMESH_SECRET'],
  [/\bopen: true\b/g, '--open'],
  [/\bwith a smaller ([rw])\b/g, 'with a smaller --$1'],
  [/\ba longer timeoutMs\b/g, 'a longer --timeout'],
  [/ details\.values holds what came\./g, ''],
  [
    /members\(\) shows who is away; evict who will not come back\./g,
    '"dynamesh members" shows who is away, and "dynamesh evict" takes out who will not come back.'
  ],
  [
    /details\.values holds the first of them: merge these, write the result with details\.context, and read again\./g,
    '--json prints the first of them (values, in base64url): merge these, write the result with --context (context), and read again.'
  ],
  [
    /Read it, merge the values \(details\.values\) and write with the context \(details\.context\)\./g,
    'See them with "dynamesh get KEY --all", and write the merged value with "dynamesh put KEY --resolve".'
  ],
  [/\bwith details\.requestId\b/g, 'with --request-id'],
  [
    /Show that it is loading, and try again\. Or put without a context, which writes beside whatever is there \(with w: 1 where only this peer is left\)\./g,
    'Try again when they are back. Or write beside whatever is there with "dynamesh put KEY --add-sibling" (and --w 1 where only this peer is left).'
  ],
  [
    /Read the key first, or pass \{ force: true \} to delete what this peer can see now\./g,
    'Try again when the owners of the key can be reached.'
  ],
  [/\. If storageBytesMax is set, raise it\b/g, ', or start more peers'],
  [/\braise keysMax( \(--keys-max\))?/g, 'raise --keys-max of "dynamesh start"'],
  [/Create a new one to go on\./g, '"dynamesh start" starts it again.'],
  [/Use another folder or database name\./g, 'Use another folder with --data.'],
  [/See the list of members\./g, '"dynamesh members" lists them.'],
  [/It leaves for good by `leave`\./g, '"dynamesh leave" lets it leave for good.'],
  [/Evicted by force\b/g, 'Evicted with --force']
]

/** Rewrites `message` in terms of flags and commands. */
export function commandWords(message: string): string {
  const rewritten = PHRASES.reduce(
    (text, [ofPrograms, ofCommands]) => text.replace(ofPrograms, ofCommands),
    message
  )
  // Problems of options begin with the option's name.
  return rewritten.replace(
    new RegExp(`(^|; )(${NAMED})(?= (must|has no)\\b)`, 'g'),
    (_all, before: string, name: string) => `${before}--${FLAGS[name] ?? name}`
  )
}
