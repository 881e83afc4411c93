from django.urls import path

from blog import views

urlpatterns = [
    path("", views.index, name="index"),
    path("sign-up", views.sign_up, name="sign_up"),
    path("log-in", views.log_in, name="log_in"),
    path("log-out", views.log_out, name="log_out"),
    path("write", views.write, name="write"),
]
