//! Bodies of the managers' calls that need the account's secrets, for other HTTP clients.

use std::net::SocketAddr;

use telegraph_proto::rest::{Base64, LoginRequest, ReconnectRequest};

use crate::client::ClientInternals;
use crate::error::ClientError;

impl ClientInternals<'_> {
    /// Returns the body of `POST /login` for this device, which may announce an address.
    pub async fn login_body(
        self,
        address: Option<SocketAddr>,
    ) -> Result<LoginRequest, ClientError> {
        let mut body = self.state().await.account()?.login_request();
        if let Some(address) = address {
            body.ip = Some(address.ip().to_string());
            body.port = Some(address.port());
            body.address_statement = Some(self.reconnect_body(address).await?.address_statement);
        }
        Ok(body)
    }

    /// Returns the body of `PUT /users/reconnect/{ip}/{username}`.
    pub async fn reconnect_body(
        self,
        address: SocketAddr,
    ) -> Result<ReconnectRequest, ClientError> {
        let statement = self.state().await.account()?.sign_address(&[address])?;
        Ok(ReconnectRequest {
            port: address.port(),
            address_statement: Base64::statement(&statement),
        })
    }
}
