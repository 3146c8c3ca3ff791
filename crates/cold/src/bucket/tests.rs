use std::path::PathBuf;

use object_store::aws::AmazonS3ConfigKey;

use super::url::Location;
use super::*;
use crate::samples::{buckets, overwrite, pack};

/// A folder that is deleted at the end of the test.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Self {
        let path = std::env::temp_dir().join(format!("steadfast cold#{}", Uuid::new_v4()));
        std::fs::create_dir(&path).unwrap();
        Self(path)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

fn variables(all: &'static [(&'static str, &'static str)]) -> impl Fn(&str) -> Option<String> {
    move |wanted| all.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).to_owned())
}

#[test]
fn urls_have_a_normal_form() {
    let here = format!("file://{}/cold", std::env::current_dir().unwrap().display());
    let table = [
        ("s3://b", "s3://b"),
        (" S3://b/ ", "s3://b"),
        ("s3://b.c//old runs/a%3Fb/", "s3://b.c/old runs/a%3Fb"),
        ("s3://b/team@2?style=path&Region=eu-1&", "s3://b/team@2?region=eu-1&style=path"),
        (
            "s3://b?endpoint=HTTP%3A%2F%2FStore:9000/&profile=far",
            "s3://b?endpoint=http://store:9000&profile=far",
        ),
        ("file:///var/cold/", "file:///var/cold"),
        ("FILE:/var//cold", "file:///var/cold"),
        ("file://localhost/var/cold", "file:///var/cold"),
        ("file:///old%20runs/100% a@b", "file:///old runs/100%25 a@b"),
        ("file://cold", &here),
        ("file://./cold", &here),
        ("file:cold", &here),
    ];
    for (typed, normal) in table {
        let url: BucketUrl = typed.parse().unwrap();
        assert_eq!(url.to_string(), normal);
        assert_eq!(normal.parse(), Ok(url));
    }
}

#[test]
fn a_wrong_url_is_refused_without_its_secret() {
    let table = [
        ("", "s3://BUCKET/PREFIX or file:///FOLDER"),
        ("/var/hush", "file:///FOLDER"),
        ("s3:/hush", "s3://BUCKET"),
        ("hush:hush@bucket", "s3://BUCKET"),
        ("gs://hush", "gs:// is not supported"),
        ("https://key:hush@host/b", "?endpoint=URL"),
        ("file://", "the folder is missing"),
        ("file:///a?hush", "no parameters"),
        ("file://key:hush@host/a", "may not have keys"),
        ("s3://", "the name of a bucket"),
        ("s3://hush:9000/b", "the name of a bucket"),
        ("s3://key:hush@b", "may not have keys"),
        ("s3://key:hu/sh@b/c", "may not have keys"),
        ("s3://b?SecretKey=hush", "may not have keys"),
        ("s3://b?hush", "the only parameters"),
        ("s3://b/../hush", "the prefix"),
        ("s3://b?endpoint=http://key:hush@host", "a user or a password"),
        ("s3://b?endpoint=hush:9000", "such as https://"),
        ("s3://b?endpoint=http://999.1.1.1", "such as https://"),
        ("s3://b?region=a&region=b", "twice"),
        ("s3://b?region=hush hush", "must be a name"),
    ];
    for (typed, words) in table {
        let refusal = typed.parse::<BucketUrl>().unwrap_err();
        assert!(refusal.contains(words) && !refusal.contains("hush"), "{typed}: {refusal}");
    }
}

#[test]
fn parameters_count_before_the_environment() {
    let endpoint = |url: &str, all| {
        let BucketUrl(Location::S3(url)) = url.parse().unwrap() else { panic!("{url}") };
        let builder = s3::address(&url, &variables(all)).map_err(|error| error.to_string())?;
        Ok::<_, String>(builder.get_config_value(&AmazonS3ConfigKey::Endpoint).unwrap())
    };
    let set = &[("AWS_ENDPOINT_URL", "http://all/"), ("AWS_ENDPOINT_URL_S3", "http://s3/")];
    assert_eq!(endpoint("s3://b", &[]).unwrap(), "https://b.s3.us-east-1.amazonaws.com");
    assert_eq!(
        endpoint("s3://b.c", &[("AWS_REGION", "eu-1")]).unwrap(),
        "https://s3.eu-1.amazonaws.com"
    );
    assert_eq!(
        endpoint("s3://b?region=r", &[("AWS_REGION", "eu-1")]).unwrap(),
        "https://b.s3.r.amazonaws.com"
    );
    assert_eq!(endpoint("s3://b", set).unwrap(), "http://s3");
    assert_eq!(
        endpoint("s3://b?endpoint=https://far&style=virtual", set).unwrap(),
        "https://b.far"
    );
    assert!(
        endpoint("s3://b", &[("AWS_ENDPOINT_URL", "host:1")])
            .unwrap_err()
            .starts_with("AWS_ENDPOINT_URL must")
    );
}

#[test]
fn without_keys_no_bucket_opens() {
    let open = |urls: &[&str], all| {
        let urls: Vec<_> = urls.iter().map(|url| url.parse().unwrap()).collect();
        Buckets::open_with(&urls, &Credentials::Env, &variables(all))
            .map(drop)
            .map_err(|error| error.to_string())
    };
    assert!(open(&["s3://b"], &[]).unwrap_err().contains("AWS_ACCESS_KEY_ID is not set"));
    let half = open(&["s3://b"], &[("AWS_ACCESS_KEY_ID", "id")]);
    assert!(half.unwrap_err().contains("AWS_SECRET_ACCESS_KEY is not set"));
    let odd = open(&["s3://b"], &[("AWS_ACCESS_KEY_ID", "i\nd"), ("AWS_SECRET_ACCESS_KEY", "s")]);
    assert!(odd.unwrap_err().contains("a character"));
    assert_eq!(open(&["file:///nowhere"], &[]), Ok(()));
    assert!(open(&["file:///a", "file:/a/"], &[]).unwrap_err().contains("twice"));
    assert!(open(&[], &[]).is_err());
    assert!("id:hush".parse::<Credentials>().is_err_and(|why| !why.contains("hush")));
}

#[tokio::test]
async fn a_file_of_keys_is_read_again_and_may_break_meanwhile() {
    let folder = Scratch::new();
    let file = folder.0.join("keys");
    let open = |profile| Credentials::File(file.clone()).provider(profile, &variables(&[]));
    assert!(open(None).unwrap_err().to_string().contains("cannot be read"));
    let profiles = "[default]\naws_access_key_id = a\naws_secret_access_key = b/=\n[far]\r\naws_access_key_id=c\r\n";
    std::fs::write(&file, profiles).unwrap();
    assert!(
        open(Some("far"))
            .unwrap_err()
            .to_string()
            .contains("`far`, AWS_SECRET_ACCESS_KEY is not set")
    );
    let provider = open(None).unwrap().unwrap();
    let variables =
        "export AWS_ACCESS_KEY_ID='d'\n# AWS_ACCESS_KEY_ID=old\nAWS_SECRET_ACCESS_KEY=\"e\"\n";
    for (text, expected) in [(profiles, ("a", "b/=")), (variables, ("d", "e")), ("", ("d", "e"))] {
        std::fs::write(&file, text).unwrap();
        let keys = provider.get_credential().await.unwrap();
        assert_eq!((keys.key_id.as_str(), keys.secret_key.as_str()), expected);
    }
}

#[test]
fn the_answer_of_a_server_names_the_fault() {
    let table = [
        ("404 Not Found", "NoSuchKey", Fault::Missing),
        ("404 Not Found", "NoSuchBucket", Fault::NoBucket),
        ("404 Not Found", "", Fault::Away),
        ("403 Forbidden", "SignatureDoesNotMatch", Fault::Denied),
        ("400 Bad Request", "ExpiredToken", Fault::Denied),
        ("403 Forbidden", "QuotaExceeded", Fault::Full),
        ("507 Insufficient Storage", "", Fault::Full),
        ("416 Range Not Satisfiable", "InvalidRange", Fault::Damaged),
        ("503 Service Unavailable", "SlowDown", Fault::Away),
    ];
    for (status, code, fault) in table {
        let answer = format!(
            "{status}: <Error><Code>{code}</Code><CanonicalRequest>hush</CanonicalRequest></Error>"
        );
        let (found, cause) = failure::of_answer(&answer);
        assert!(found == fault && !cause.contains("hush"), "{answer}: {found:?}, {cause}");
    }
    assert_eq!(failure::of_file(&std::io::ErrorKind::StorageFull.into()).0, Fault::Full);
}

#[tokio::test]
async fn a_put_may_be_repeated_and_replaces_nothing() {
    let (buckets, [_, second]) = buckets();
    let object = pack(1, &[(1, 1, 9)]).await;
    for _ in 0..2 {
        buckets.put(object.name(), object.bytes()).await.unwrap();
    }
    overwrite(&second, object.name(), [&object.bytes()[..], b"more"].concat()).await;
    let refused = buckets.put(object.name(), object.bytes()).await.unwrap_err();
    assert_eq!(
        (refused.fault, refused.url),
        (Fault::Damaged, format!("memory://1/{}", object.name()))
    );
    assert_eq!(buckets.each()[1].size(object.name()).await, Ok(object.bytes().len() as u64 + 4));
}

#[tokio::test]
async fn a_folder_is_never_created_and_a_deletion_leaves_no_upload_behind() {
    let scratch = Scratch::new();
    let root = scratch.0.join("disk");
    let url = format!("file://{}", root.display()).parse().unwrap();
    let buckets = Buckets::open(&[url], &Credentials::Env).unwrap();
    let (bucket, object) = (&buckets.each()[0], pack(1, &[(1, 1, 9)]).await);
    let name = object.name();
    assert_eq!(buckets.put(name, object.bytes()).await.unwrap_err().fault, Fault::NoBucket);
    assert_eq!(buckets.get(name).await.unwrap_err().fault, Fault::NoBucket);
    assert_eq!(buckets.delete(name).await.unwrap_err().fault, Fault::NoBucket);
    std::fs::create_dir(&root).unwrap();
    assert_eq!(buckets.get(name).await.unwrap_err().fault, Fault::Missing);
    buckets.delete(name).await.unwrap();
    buckets.put(name, object.bytes()).await.unwrap();
    let day = root.join(name.folder().to_string());
    std::fs::write(
        root.join(format!("{}#1", name.to_string().replace(".1.pack", ".2.pack"))),
        "other",
    )
    .unwrap();
    for other in [root.join(format!("{name}#1")), day.join("notes"), root.join("notes")] {
        std::fs::write(other, "other").unwrap();
    }
    assert_eq!(bucket.folders(None).await, Ok(vec![name.folder()]));
    assert_eq!(bucket.list(name.folder()).await, Ok(vec![(name, object.bytes().len() as u64)]));
    assert_eq!(buckets.get(name).await.unwrap().entries(), object.entries());
    std::fs::write(root.join(name.to_string()), "").unwrap();
    assert_eq!(buckets.get(name).await.unwrap_err().fault, Fault::Damaged);
    buckets.delete(name).await.unwrap();
    let left: Vec<_> = std::fs::read_dir(day).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(left, ["notes"]);
}
