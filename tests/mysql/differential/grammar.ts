/**
 * The SQL that the tester generates. Each line is a template, and `;;` separates templates on one line.
 *
 *   {int}      an expression of that kind       {a|b}      one of the alternatives
 *   {@int}     a column                         [[text]]   optional text
 *   {#int}     a literal                        {s.int}    an expression over the table alias s
 *   {?int}     a literal or a parameter; a number may be sent as a string
 *   {set}      an assignment                    {row}      a column list and VALUES
 *
 * Every statement must have only one correct result in MySQL, regardless of the query plan.
 */
const templates = (text: string): string[] => text.trim().split(/\s*(?:\n|;;)\s*/);

/** Symbols that stand for one of several kinds. */
export const UNIONS: Readonly<Record<string, readonly string[]>> = {
  num: ["int", "int", "dec", "dec", "dbl"],
  exact: ["int", "dec"],
  moment: ["date", "datetime"],
  // MIN and MAX of an ENUM depend on whether MySQL uses an index.
  extreme: ["dbl", "text", "date", "datetime", "time", "bin"],
  scalar: ["int", "dec", "dbl", "text", "text", "date", "datetime", "time", "enum", "bin"],
  any: ["int", "int", "dec", "dec", "dbl", "text", "text", "bin", "date", "datetime", "time", "json", "bool"],
};

const OP = "{=|=|<>|<|<=|>|>=|<=>}";
const PATH = "{'$.a'|'$.a'|'$.s'|'$.z'|'$.k'|'$.k[0]'|'$[1]'|'$.a.b'}";
const PATTERN = "{?pattern}";
const FORMAT = "{'%Y-%m-%d'|'%Y-%m'|'%H:%i:%s'|'%d.%m.%y %k'|'%W %M %e'|'%x-%v'|'%b %D %r'|'%j %f'}";

export const PATTERNS = templates(
  `'a%' ;; 'A%' ;; '%b%' ;; '_b_' ;; 'zoe' ;; '%ИВ%' ;; 'é%' ;; '%\\%' ;; 'a\\_b' ;; '1%'`,
);

/** The conditional expressions that exist for every kind. */
const choices = (kind: string): string => `
  {COALESCE|IFNULL}({@${kind}}, {${kind}}) ;; IF({bool}, {${kind}}, {${kind}})
  {COALESCE|IFNULL}({@${kind}}, {?${kind}})
  CASE WHEN {bool} THEN {${kind}}[[ ELSE {${kind}}]] END ;; (SELECT {s.@${kind}} FROM u s WHERE s.id = t.parent)`;

const comparisons = (kind: string): string => `
  {@${kind}} ${OP} {?${kind}} ;; {${kind}} ${OP} {?${kind}} ;; {${kind}} ${OP} {${kind}}
  {${kind}} [[NOT ]]IN ({?${kind}}, {?${kind}}[[, {?${kind}}]])
  {${kind}} [[NOT ]]BETWEEN {?${kind}} AND {?${kind}}`;

export const EXPRESSIONS: Readonly<Record<string, readonly string[]>> = {
  int: templates(`${choices("int")}
    {int} + {int} ;; {int} - {int} ;; {int} * {int} ;; {exact} DIV {exact} ;; {int} % {int} ;; -({int})
    {#int} {&|^} {@int} ;; {#int} | {#int} & {#int} ;; {#int} {<<|>>} {1|2} ;; ABS({int}) ;; SIGN({num})
    {FLOOR|CEIL|ROUND}({dec}) ;; ROUND({int}, -1) ;; {GREATEST|LEAST}({int}, {int}) ;; NULLIF({int}, {int})
    CAST({exact} AS SIGNED) ;; CAST({@text} AS {SIGNED|UNSIGNED}) ;; ({bool}) + {int} ;; {@enum} + 0
    {LENGTH|CHAR_LENGTH|ASCII|CRC32}({scalar}) ;; LOCATE({?text}, {text}, {1|2}) ;; INSTR({bin}, {?bin})
    TRUNCATE({int}, -1) ;; BIT_COUNT({int}) ;; REGEXP_INSTR({text}, {'a'|'É'})
    {LENGTH|CHAR_LENGTH}({text}) ;; LENGTH({bin}) ;; LOCATE({text}, {text}) ;; INSTR({text}, {text})
    FIELD({text}, {#text}, {#text}) ;; FIND_IN_SET({text}, 'a,zoe,5') ;; STRCMP({text}, {text}) ;; {@date} + 0
    {YEAR|MONTH|DAY|QUARTER|WEEKDAY|DAYOFWEEK|DAYOFYEAR|WEEK|YEARWEEK|TO_DAYS}({moment})
    {HOUR|MINUTE|SECOND|MICROSECOND}({datetime}) ;; {HOUR|MINUTE}({time}) ;; DATEDIFF({moment}, {moment})
    EXTRACT({YEAR|MONTH|DAY|YEAR_MONTH} FROM {moment}) ;; UNIX_TIMESTAMP({@date})
    EXTRACT({HOUR|HOUR_SECOND|MINUTE_MICROSECOND} FROM {time}) ;; EXTRACT(DAY_MINUTE FROM {datetime})
    TIME_TO_SEC({time}) ;; WEEK({moment}, {1|3|6}) ;; {YEAR|DAY}({#datetime}) ;; SECOND({time})
    TIMESTAMPDIFF({SECOND|HOUR|DAY|MONTH|YEAR}, {moment}, {moment}) ;; JSON_LENGTH({json})
    CASE {text} WHEN {#text} THEN {int} ELSE {int} END ;; CASE {int} WHEN {?int} THEN 1 ELSE 0 END
    (SELECT COUNT(*) FROM u s WHERE s.parent = t.id[[ AND {s.bool}]])`),
  dec: templates(`${choices("dec")}
    {dec} + {exact} ;; {exact} - {dec} ;; {dec} * {exact} ;; {exact} / {exact} ;; {dec} % {exact} ;; -({dec})
    ROUND({dec}, {0|1|2|3}) ;; TRUNCATE({dec}, {0|1|2}) ;; ABS({dec}) ;; MOD({dec}, {exact})
    CAST({num} AS DECIMAL(12,{0|2|4})) ;; CAST({@text} AS DECIMAL(10,2)) ;; COALESCE({@dec}, {int})
    UNIX_TIMESTAMP({datetime}) ;; {@datetime} + 0 ;; {@time} + 0
    {GREATEST|LEAST}({dec}, {exact}) ;; (SELECT {SUM|AVG|MAX}({s.@exact}) FROM u s WHERE s.parent = t.id)`),
  dbl: templates(`${choices("dbl")}
    {dbl} + {num} ;; {num} - {dbl} ;; {dbl} * {num} ;; {num} / {dbl} ;; {@text} + {int} ;; {exact} * '2'
    {FLOOR|CEIL|ROUND|ABS}({dbl}) ;; ROUND({dbl}, {1|2}) ;; SQRT({num}) ;; POW({num}, 2)
    {@json}->>'$.a' + {int}`),
  text: templates(`${choices("text")}
    CONCAT({text}, {scalar}) ;; CONCAT({text}, {text}[[, {exact}]]) ;; CONCAT_WS('-', {text}, {scalar})
    {LOWER|UPPER}({text}) ;; {TRIM|LTRIM|RTRIM}({text}) ;; TRIM({LEADING|TRAILING|BOTH} 'a' FROM {text})
    {LEFT|RIGHT}({text}, {0|1|3}) ;; SUBSTRING({text}, {0|1|2|-2}[[, {0|1|3}]]) ;; REVERSE({text})
    REPLACE({text}, {#text}, {#text}) ;; {LPAD|RPAD}({text}, {2|6}, '0') ;; LPAD({int}, 4, '0')
    {LEFT|RIGHT}({text}, {int}) ;; SUBSTRING({text}, {int}, {int}) ;; INSERT({text}, 2, {0|2}, {?text})
    {HEX|BIN}({exact}) ;; QUOTE({@text}) ;; ELT({1|2}, {text}, {?text}) ;; {LOWER|UPPER|TRIM}({?text})
    REPEAT({text}, 2) ;; SUBSTRING_INDEX({text}, {','|'b'|'@'}, {1|-1}) ;; NULLIF({text}, {text})
    {GREATEST|LEAST}({text}, {text}) ;; CAST({scalar} AS CHAR) ;; {HEX|MD5}({text}) ;; HEX({bin})
    FORMAT({exact}, {0|2}) ;; DATE_FORMAT({moment}, ${FORMAT}) ;; {DAYNAME|MONTHNAME}({moment})
    TIME_FORMAT({time}, '%H:%i') ;; {#datetime} {+|-} INTERVAL {#int} {DAY|SECOND}
    {@text} COLLATE {utf8mb4_0900_bin|utf8mb4_0900_as_ci} ;; COALESCE({@enum}, {#text}) ;; IFNULL({@exact}, '')
    {@json}->>${PATH} ;; JSON_UNQUOTE(JSON_EXTRACT({json}, ${PATH})) ;; JSON_TYPE({json})`),
  bin: templates(`${choices("bin")}
    {LOWER|REVERSE|TRIM}({bin}) ;; {LEFT|RIGHT}({bin}, {0|2}) ;; REPLACE({@bin}, {?bin}, 'é') ;; RPAD({@bin}, 4, 'a')
    CAST({text} AS BINARY) ;; UNHEX(HEX({bin})) ;; CONCAT({@bin}, {bin}) ;; SUBSTRING({@bin}, 2)`),
  date: templates(`${choices("date")}
    DATE({moment}) ;; CAST({moment} AS DATE) ;; LAST_DAY({moment}) ;; {GREATEST|LEAST}({@date}, {@date})
    {date} {+|-} INTERVAL {1|30} {DAY|WEEK|MONTH|YEAR} ;; {DATE_ADD|DATE_SUB}({date}, INTERVAL {?int} DAY)
    STR_TO_DATE({'31.01.2026'|'1.2.2026'}, '%d.%m.%Y')`),
  datetime: templates(`${choices("datetime")}
    {moment} {+|-} INTERVAL {1|90} {SECOND|MINUTE|HOUR} ;; CAST({moment} AS {DATETIME|DATETIME(3)})
    {DATE_ADD|DATE_SUB}({datetime}, INTERVAL {?int} {HOUR|DAY|MONTH}) ;; COALESCE({@datetime}, {@date})
    {moment} + INTERVAL {1.5 SECOND|250 MICROSECOND|'1 2' DAY_HOUR|'-1:30' HOUR_MINUTE} ;; TIMESTAMP({moment})
    {ADDTIME|SUBTIME}({datetime}, {time}) ;; TIMESTAMPADD({MINUTE|WEEK}, {#int}, {datetime})
    FROM_UNIXTIME({0|-1|1769903999|1769903999.25}) ;; TIMESTAMP({@date}, {@time}) ;; CONVERT_TZ({@datetime}, '+00:00', '+02:00')`),
  time: templates(`${choices("time")}
    TIME({datetime}) ;; CAST({time} AS TIME) ;; SEC_TO_TIME({#int} * 100) ;; TIMEDIFF({@time}, {time})
    ADDTIME({@time}, '01:00:00') ;; TIMEDIFF({datetime}, {datetime}) ;; {@time} - INTERVAL {1|90} MINUTE`),
  enum: templates(`{@enum}`),
  json: templates(`
    JSON_EXTRACT({json}, ${PATH}) ;; {@json}->${PATH} ;; JSON_EXTRACT({json}, {'$.k[*]'|'$.k[last]'})
    JSON_ARRAY({member}[[, {member}]]) ;; JSON_OBJECT('s', {member}[[, 'a', {member}]]) ;; JSON_KEYS({json})
    {JSON_SET|JSON_INSERT|JSON_REPLACE}({json}, ${PATH}, {member}) ;; JSON_REMOVE({json}, ${PATH})
    JSON_ARRAY_APPEND({json}, {'$'|'$.k'}, {member}) ;; JSON_MERGE_PATCH({json}, {json})
    CAST({#json} AS JSON) ;; COALESCE({@json}, JSON_OBJECT()) ;; IF({bool}, {json}, {json})
    JSON_EXTRACT({json}, {'$.*'|'$**.a'|'$[0]'|'$.k[0 to 1]'}[[, '$.a']]) ;; JSON_MERGE_PRESERVE({json}, {json})
    JSON_ARRAY_INSERT({json}, {'$[0]'|'$.k[last]'}, {member}) ;; (SELECT MAX({s.@json}) FROM u s)`),
  member: templates(
    `{int} ;; {text} ;; {json} ;; {@json} ;; {@dec} ;; {@date} ;; {@enum} ;; {TRUE|FALSE|NULL}`,
  ),
  bool: templates(`${["int", "dec", "text", "text", "date", "datetime"].map(comparisons).join("")}
    {bool} AND {bool} ;; {bool} OR {bool} ;; {bool} AND {bool} ;; {bool} || {bool} ;; {bool} XOR {bool}
    NOT {bool} ;; ({bool}) IS [[NOT ]]{TRUE|FALSE} ;; {any} IS [[NOT ]]NULL ;; {num} ${OP} {num}
    {dbl} ${OP} {?dbl} ;; {text} ${OP} {#int} ;; {@text} ${OP} {@int} ;; {moment} ${OP} {moment}
    {date} ${OP} {?datetime} ;; {@time} ${OP} {?time} ;; {bin} ${OP} {?bin} ;; {@enum} {=|<>} {?enum}
    {@enum} IN ({?enum}, {?enum}) ;; DATE_FORMAT({moment}, '%Y') ${OP} 2026 ;; ({@int}, {@text}) = ({?int}, {?text})
    {text} [[NOT ]]LIKE ${PATTERN} ;; {@text} LIKE ${PATTERN} ;; {@text} LIKE BINARY ${PATTERN}
    BINARY {@text} {=|LIKE} {?text} ;; {@text} LIKE CONCAT('%', {?text}, '%') ;; {@int} LIKE '1%'
    {bin} LIKE ${PATTERN} ;; {@text} = LOWER({?text})
    {@moment} LIKE '2026-01%' ;; {text} REGEXP {'^a'|'[A-C]+$'|'^[0-9]+$'|'É'}
    {@json}->${PATH} {=|<>} {1|'5'|'Zoe'|2.5} ;; {@json}->>${PATH} ${OP} {?int} ;; JSON_VALID({text})
    JSON_CONTAINS({json}, {'1'|'"a"'|'[1, 2]'}[[, '$.k']]) ;; JSON_CONTAINS_PATH({json}, 'one', ${PATH})
    {@json}->${PATH} ${OP} {member} ;; {member} MEMBER OF ({json}) ;; {@json}->>${PATH} = {'true'|'null'|'5'|'Zoe'}
    {int} [[NOT ]]IN (SELECT {s.@int} FROM u s[[ WHERE {s.bool}]]) ;; {text} IN (SELECT {s.@text} FROM u s)
    [[NOT ]]EXISTS (SELECT 1 FROM u s WHERE s.parent = t.id[[ AND {s.bool}]])`),
  total: templates(`
    COUNT(*) ;; COUNT({any}) ;; COUNT(DISTINCT {scalar}) ;; COUNT(DISTINCT {@scalar}, {@scalar}) ;; SUM({bool})
    SUM({exact}) ;; SUM(DISTINCT {@exact}) ;; AVG({exact}) ;; {MIN|MAX}({exact}) ;; COALESCE(SUM({@exact}), 0)
    ROUND(AVG({@exact}), 2) ;; SUM({@exact}) / COUNT(*)`),
  aggregate: templates(`
    {total} ;; {total} ;; {total} ;; {MIN|MAX}({extreme}) ;; {SUM|AVG}({@dbl})
    GROUP_CONCAT({@scalar} ORDER BY t.id[[ SEPARATOR '/']])`),
};

export interface Shape {
  /** Whether the order of the result rows is specified. */
  readonly isOrdered?: boolean;
  /** Whether MySQL may return any one of several strings that differ only in case, as in GROUP BY. */
  readonly ignoresCase?: boolean;
  /** Whether the query plan cannot affect which expressions are evaluated, and thus which errors occur. */
  readonly hasFixedErrors?: boolean;
  readonly writes?: boolean;
}

const WHERE = "[[ WHERE {bool}]]";
const ON = "{u.id = t.parent|u.parent = t.id|u.name = t.name|u.code = t.n|u.day = t.at|u.price = t.price}";

/** Statement templates, with the relative frequency of each group. */
export const STATEMENTS: readonly (readonly [weight: number, shape: Shape, templates: readonly string[]])[] =
  [
    [6, { hasFixedErrors: true }, ["SELECT {any} FROM t"]],
    [
      5,
      {},
      templates(`
      SELECT id FROM t WHERE {bool} ;; SELECT id FROM t WHERE {bool} ;; SELECT id, {any} FROM t WHERE {bool}
      SELECT t.id, u.id[[, {tu.any}]] FROM t [[LEFT ]]JOIN u ON ${ON}[[ WHERE {tu.bool}]]
      SELECT t.id, u.id FROM t, u WHERE {tu.bool} ;; SELECT JSON_ARRAYAGG({member}) FROM t WHERE id = {?int}
      SELECT x.id FROM (SELECT id, {exact} AS v FROM t${WHERE}) x WHERE x.v ${OP} {?exact}
      SELECT t.id, x.v FROM t [[LEFT ]]JOIN LATERAL (SELECT {s.@scalar} AS v FROM u s WHERE s.parent = t.id) x ON TRUE
      SELECT x.id, t.id, u.id FROM u x, t {LEFT|RIGHT|INNER} JOIN u ON ${ON}
      SELECT x.v FROM (SELECT {@scalar} AS v FROM t${WHERE}) x
      WITH x AS (SELECT id, {text} AS v FROM t) SELECT id FROM x WHERE v ${OP} {?text}
      SELECT {exact} FROM t${WHERE} UNION [[ALL ]]SELECT {u.@exact} FROM u
      SELECT {@moment} FROM t UNION [[ALL ]]SELECT {u.@moment} FROM u
      SELECT id, {RANK()|DENSE_RANK()|SUM(price)|COUNT(*)} OVER ([[PARTITION BY {@scalar} ]]ORDER BY {@scalar}) FROM t`),
    ],
    [
      2,
      { isOrdered: true },
      templates(`
      SELECT id, {scalar} AS v FROM t${WHERE} ORDER BY v[[ DESC]], id[[ LIMIT {1|3|1, 2}]]
      SELECT id FROM t ORDER BY {@scalar}[[ DESC]][[, {@scalar}]], id[[ LIMIT 3]]
      SELECT id FROM t ORDER BY COALESCE({@text}, {text}), id`),
    ],
    [
      3,
      { ignoresCase: true },
      templates(`
      SELECT {aggregate}[[, {aggregate}]] FROM t${WHERE} ;; SELECT DISTINCT {scalar} FROM t${WHERE}
      SELECT {scalar} AS k[[, {aggregate}]] FROM t${WHERE} GROUP BY k
      SELECT {@scalar} AS k, {total} AS v FROM t GROUP BY k HAVING v ${OP} {?exact}
      SELECT {@scalar} AS k FROM t GROUP BY k HAVING {COUNT(*)|SUM(qty)|MAX(price)} ${OP} {?int}
      SELECT t.id, COUNT(u.id), SUM({u.@exact}) FROM t LEFT JOIN u ON ${ON} GROUP BY t.id
      SELECT {text} FROM t${WHERE} UNION SELECT {u.@text} FROM u`),
    ],
    [
      3,
      { writes: true, hasFixedErrors: true },
      templates(`
      INSERT INTO t {row} ;; INSERT IGNORE INTO t {row} ;; REPLACE INTO t {row}
      INSERT INTO t {row} ON DUPLICATE KEY UPDATE {set}
      INSERT INTO t {row} ON DUPLICATE KEY UPDATE {qty = qty + VALUES(qty)|price = VALUES(price)|name = VALUES(name)}
      UPDATE t SET {set}[[, {set}]] WHERE id = {?int} ;; UPDATE t SET {set} WHERE id = {?int}
      UPDATE t SET {n = n + 1|n = n - 1|id = id + 1} ORDER BY {n|id}[[ DESC]], id LIMIT 3`),
    ],
    [
      1,
      { writes: true },
      templates(`
      UPDATE t SET {set}${WHERE} ORDER BY id[[ LIMIT 2]] ;; UPDATE t SET {qty = qty + 1|price = price * 1.1} WHERE {bool}
      UPDATE t JOIN u ON u.id = t.parent SET t.{qty|price|name} = {u.@exact}[[ WHERE {tu.bool}]]
      UPDATE t JOIN u ON u.qty = t.qty AND u.name = t.name SET t.ratio = 1 WHERE {t|u}.id = {?int}
      DELETE FROM t WHERE {bool} ORDER BY id LIMIT 1 ;; DELETE FROM t WHERE id = {?int} AND ({bool})
      INSERT [[IGNORE ]]INTO t (id, name, price) SELECT id + {0|6}, {u.@scalar}, {u.@num} FROM u ORDER BY id LIMIT 2`),
    ],
    [
      1,
      { writes: true, hasFixedErrors: true },
      templates(`
      DELETE FROM {t|u|u} WHERE id = {#int} ;; UPDATE u SET id = {#int} WHERE id = {#int}
      {INSERT|REPLACE|REPLACE} INTO u {row} ;; INSERT INTO u {row} ON DUPLICATE KEY UPDATE id = id + {0|1|7}
      UPDATE [[IGNORE ]]t SET parent = {#int} WHERE id = {#int} ;; TRUNCATE {t|u}
      {INSERT|INSERT IGNORE|REPLACE} INTO tickets VALUES ({NULL|0|4}, {#int}), (NULL, {#int})[[, (NULL, {#int})]]`),
    ],
  ];
