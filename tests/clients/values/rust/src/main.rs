//! Runs a script of the value tests; see ../../script.ts. In the mode `batch`, a query goes through `execute_batch`.
use libsql::{Builder, Connection, Result, Rows, Transaction, Value};

fn bytes_of(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn hex_of(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn decode(text: &str) -> Value {
    match text.split_once(':').unwrap() {
        ("integer", digits) => Value::Integer(digits.parse().unwrap()),
        ("real", bits) => Value::Real(f64::from_bits(u64::from_str_radix(bits, 16).unwrap())),
        ("text", hex) => Value::Text(String::from_utf8(bytes_of(hex)).unwrap()),
        ("blob", hex) => Value::Blob(bytes_of(hex)),
        _ => Value::Null,
    }
}

async fn first_value(mut rows: Rows) -> Result<String> {
    let Some(row) = rows.next().await? else { return Ok("no rows".into()) };
    Ok(match row.get_value(0)? {
        Value::Integer(value) => format!("integer:{value}"),
        Value::Real(value) => format!("real:{:016x}", value.to_bits()),
        Value::Text(text) => format!("text:{}", hex_of(text.as_bytes())),
        Value::Blob(bytes) => format!("blob:{}", hex_of(&bytes)),
        Value::Null => "null:".into(),
    })
}

async fn run(db: &Connection, open: &mut Option<Transaction>, mode: &str, fields: &[&str]) -> Result<String> {
    let (sql, args) = (fields[1], fields[2..].iter().map(|text| decode(text)).collect::<Vec<_>>());
    let on = open.as_deref().unwrap_or(db);
    match fields[0] {
        "query" if mode == "batch" => {
            return match on.execute_batch(sql).await?.next_stmt_row().flatten() {
                Some(rows) => first_value(rows).await,
                None => Ok("no result".into()),
            }
        }
        "query" => return first_value(on.query(sql, args).await?).await,
        "execute" => drop(on.execute(sql, args).await?),
        "begin" => *open = Some(db.transaction().await?),
        "commit" => open.take().unwrap().commit().await?,
        _ => open.take().unwrap().rollback().await?,
    }
    Ok("ok".into())
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let [_, path, url, mode] = std::env::args().collect::<Vec<_>>().try_into().unwrap();
    let db = Builder::new_remote(url, String::new()).build().await.unwrap().connect().unwrap();
    let mut open = None;
    for line in std::fs::read_to_string(path).unwrap().lines() {
        let result = run(&db, &mut open, &mode, &line.split('\t').collect::<Vec<_>>()).await;
        println!("{}", result.unwrap_or_else(|error| format!("error: {error}").replace('\n', " ")));
    }
}
