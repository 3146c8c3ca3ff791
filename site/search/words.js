// Turns text into search terms, in the same way for pages and for questions.

import { stemmer } from 'stemmer';

const STOP_WORDS = new Set(
  `a about also am an and any are as at be been but by can could did do does for from get gets had happen happens has have how i if in into is
   it its me my need of on or our please possible should so some steadfast than that the their them then there these they this to up us
   use using want was way we were what when where which will with would you your
   another anything automatically best between certain else give just know let like make much often particular put really see
   someone something specific still sure tell while`.split(/\s+/),
);

/** The stemmer would confuse these with window, terminate and activity. */
const UNSTEMMED = new Set(['windows', 'terminal', 'active']);

/**
 * Terms with several spellings.
 * @type {[RegExp, string][]}
 */
const SPELLINGS = [
  [/\bback(s|ed|ing)? up\b/g, 'backup'],
  [/\broll(s|ed|ing)? back\b/g, 'rollback'],
  [/\btim(e|es|ed|ing)[ -]out\b/g, 'timeout'],
  [/\b(log|sign)[ -]in\b/g, 'login'],
  [/\b(e|non|re)-(?=[a-z])/g, '$1'],
  [/\bpostgres\b/g, 'postgresql'],
  [/\blicense/g, 'licence'],
  [/\bbehavior/g, 'behaviour'],
  [/\bget(ting)? started\b/g, 'quickstart'],
  [/\b(more than one|several)\b/g, 'multiple'],
  [/\bhow many\b/g, 'number'],
  [/\b(turn|switch) on\b/g, 'enable'],
  [/\b(turn|switch) off\b/g, 'disable'],
  [/\bat (a|the same) time\b/g, 'concurrent'],
  [/\b(run|runs|running) at once\b/g, 'concurrent'],
  [/\b(?:should i use|when to use|versus|vs)\b/g, 'choose'],
  [/\bshut(s|ting)? down\b/g, 'shutdown'],
  [/\bset(ting)? up\b/g, 'configure'],
  [/\bcleanup\b/g, 'clean'],
  [/\btime zone/g, 'timezone'],
  [/\bwon['’]t\b/g, 'not'],
  [/n['’]t\b/g, ' not'],
  [/['’]s\b/g, ''],
];

/** A word in a question also finds the other words of its group, with a lower score. */
const SYNONYMS = [
  'add enqueue submit',
  'alert notify notification',
  'auth authentication authorization',
  'backlog pile',
  'batch group',
  'avoid prevent',
  'bulk many',
  'cancel abort stop kill terminate',
  'cli command terminal',
  'concurrency parallel simultaneous',
  'config configuration setting',
  'crash die dies outage',
  'cron schedule recurring periodic repeat',
  'daily nightly night morning weekly hourly monthly midnight weekday monday friday sunday',
  'database db',
  'deduplicate dedupe duplicate idempotent twice unique',
  'delay later postpone tomorrow',
  'delete remove purge clean clear erase',
  'env environment',
  'error exception throw',
  'fail failure',
  'find search',
  'fire trigger',
  'go golang',
  'keep kept retain retention',
  'kubernetes k8s helm',
  'large big huge size',
  'limit maximum max restrict cap',
  'lose lost loss',
  'memory ram',
  'migrate move switch import',
  'performance fast faster latency speed',
  'performance throughput benchmark',
  'permission role rbac',
  'priority prioritize urgent',
  'rerun replay requeue redrive reprocess',
  'sleep wait',
  'sso oidc login',
  'state status',
  'stuck hang blocked',
  'tenant customer',
  'tls ssl https mtls',
  'ui dashboard console',
  'undo compensate rollback revert refund',
  'upgrade update',
].map(termsOf);

/** @param {string} text */
export function termsOf(text) {
  const normalized = SPELLINGS.reduce((result, [pattern, word]) => result.replace(pattern, word), text.toLowerCase());
  const words = normalized.match(/[\p{L}\p{N}]+/gu) ?? [];
  return words.filter((word) => !STOP_WORDS.has(word)).map((word) => (UNSTEMMED.has(word) ? word : stemmer(word)));
}

/**
 * Adjacent terms in either order, so that "rate limit" and "limit the rate" count for more than the two words apart.
 * @param {string[]} terms
 */
export const pairsOf = (terms) => terms.slice(1).map((term, at) => [terms[at], term].sort().join('+'));

/** @param {string} term */
export const synonymsOf = (term) => SYNONYMS.flatMap((group) => (group.includes(term) ? group.filter((other) => other !== term) : []));
