//! Sessions at managers that cannot resume them.

use peer_messaging::derive;
use telegraph_proto::rest::Secret;

use crate::directory::managers::error::ManagerError;
use crate::directory::tests::stand_ins::{PASSWORD, Stage};

#[tokio::test]
async fn an_expired_session_at_older_managers_leads_to_no_login() {
    let stage = Stage::new().await;
    let alice = stage.client(&stage.alice).await;
    let mut vault = alice.profile().vault().unwrap().unwrap();
    let key = vault.open_by_password(&derive(PASSWORD, &stage.alice.name).store_key).unwrap();
    vault.set_token(&key, Some(&Secret("expired".into()))).unwrap();
    alice.profile().save_vault(&vault).unwrap();
    let alice = alice.restart().await;
    let refused = alice.managers().account().await.unwrap_err();
    assert!(matches!(refused, ManagerError::SessionEnded(_)), "{refused}");
}
