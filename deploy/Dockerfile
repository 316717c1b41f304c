# Images of the programs. build-image.sh puts the files together and builds each target.
# There is no shell in them, no package and no other user.

FROM scratch AS manager
COPY manager/ /
COPY --chown=65532:65532 owned-by-manager/ /
USER 65532:65532
ENV TELEGRAPH_DATA_DIR=/data TELEGRAPH_LOG_FORMAT=json
VOLUME /data
# Other managers; clients; clients that search the network (UDP).
EXPOSE 7000 8000 5353/udp
STOPSIGNAL SIGTERM
# Only whether it lives. Whether it serves clients depends on the others, which find it by a name
# that Docker makes known when it is healthy. The start period ends with the first success; until then
# a rolling update waits. It is far longer than the minutes in which a million accounts are rebuilt.
# A busy host fails the checks of all its managers at once, so they must fail for well over a minute
# before a restart. Raft replaces a leader that hangs much sooner.
HEALTHCHECK --interval=2s --timeout=10s --start-period=60m --retries=45 \
  CMD ["/telegraph-manager", "health", "--live"]
ENTRYPOINT ["/telegraph-manager"]
CMD ["serve"]
LABEL org.opencontainers.image.title="telegraph-manager" \
  org.opencontainers.image.description="Identity manager of Telegraph"

FROM scratch AS client
COPY client/ /
COPY --chown=65532:65532 owned-by-client/ /
USER 65532:65532
ENV TELEGRAPH_PROFILE=/profile
VOLUME /profile
STOPSIGNAL SIGTERM
ENTRYPOINT ["/telegraph"]
CMD ["run"]
LABEL org.opencontainers.image.title="telegraph" \
  org.opencontainers.image.description="Client of Telegraph"

FROM scratch AS relay
COPY relay/ /
USER 65532:65532
ENV TELEGRAPH_RELAY_KEY=/run/secrets/relay.key TELEGRAPH_LOG_FORMAT=json
EXPOSE 7443
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=10s --retries=18 CMD ["/telegraph-relay", "health"]
ENTRYPOINT ["/telegraph-relay"]
CMD ["serve"]
LABEL org.opencontainers.image.title="telegraph-relay" \
  org.opencontainers.image.description="Relay of Telegraph"
